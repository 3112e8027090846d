apiVersion: v2
name: nexadb
description: A NexaDB cluster with users, TLS, read replicas and backups
type: application
version: 1.1.0
appVersion: 1.1.0
# For persistentVolumeClaimRetentionPolicy.
kubeVersion: ">=1.27.0-0"
