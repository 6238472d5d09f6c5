# Apply it with `tonearm replicasets setup --bootstrap-vshard`.
router:
  instances:
    - router
  roles:
    - failover-coordinator
    - app.roles.api
  all_rw: false
s-1:
  instances:
    - s1-master
    - s1-replica
  roles:
    - app.roles.storage
  weight: 1
  all_rw: false
  vshard_group: default
s-2:
  instances:
    - s2-master
    - s2-replica
  roles:
    - app.roles.storage
  weight: 1
  all_rw: false
  vshard_group: default
