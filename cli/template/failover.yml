# Apply it with `tonearm failover setup`.
mode: stateful
state_provider: stateboard
stateboard_params:
  uri: localhost:4401
  password: passwd
