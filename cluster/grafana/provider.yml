# Provisions the dashboard. Copy this file to /etc/grafana/provisioning/dashboards/nexadb.yml, and
# nexadb.json to the path below.
apiVersion: 1
providers:
  - name: nexadb
    type: file
    options:
      path: /var/lib/grafana/dashboards/nexadb
