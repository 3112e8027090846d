apiVersion: v2
name: nexadb
description: A NexaDB cluster with users, TLS, read replicas and backups
type: application
version: 1.0.0
appVersion: 1.0.0
# For persistentVolumeClaimRetentionPolicy.
kubeVersion: ">=1.27.0-0"
