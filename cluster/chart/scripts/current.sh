# The startup probe. A node takes traffic, and a rollout continues, only when it has caught up.
. /scripts/common.sh
get 127.0.0.1 '/replica?lag=2s' || get 127.0.0.1 /leader
