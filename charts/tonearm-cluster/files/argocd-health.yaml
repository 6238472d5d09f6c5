# Argo CD's health check for Clusters and ReplicaSets, as a patch for its ConfigMap:
#
#   kubectl patch configmap argocd-cm -n argocd --patch-file argocd-health.yaml
data:
  resource.customizations.health.tonearm.dev_Cluster: &check |
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "The operator has not seen this spec yet." }
    end

    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function is(name, value)
      return conditions[name] ~= nil and conditions[name].status == value
    end
    local function health(result, name)
      return { status = result, message = conditions[name].message }
    end
    local pauses = { Paused = true, RolloutPaused = true, AwaitingCanaryApproval = true, AwaitingSwitchover = true }

    if is("Stalled", "True") then
      return health("Degraded", "Stalled")
    end
    -- Degraded fails a sync, so a problem counts only once the operator has no change in progress.
    if is("Degraded", "True") and not is("Progressing", "True") then
      return health("Degraded", "Degraded")
    end
    if is("Reconciling", "True") then
      return health(pauses[conditions.Reconciling.reason] and "Suspended" or "Progressing", "Reconciling")
    end
    if is("Ready", "True") then
      return health("Healthy", "Ready")
    end
    if conditions.Ready ~= nil then
      return health(conditions.Ready.reason == "Hibernated" and "Suspended" or "Degraded", "Ready")
    end
    return { status = "Progressing", message = "The operator has not reported on this object yet." }
  resource.customizations.health.tonearm.dev_ReplicaSet: *check
