# Scrapes the cluster of raft_config.example.json. The paths are relative to this file. See docs/operations/deployment.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [nokv-rules.yml]
scrape_configs:
  - job_name: nokv
    scheme: https
    # The certificate logs in as the user prometheus.
    tls_config:
      ca_file: certs/ca.pem
      cert_file: certs/client-prometheus.pem
      key_file: certs/client-prometheus.key
    static_configs:
      - targets: ['10.0.0.1:20180', '10.0.0.2:20180', '10.0.0.3:20180']
      - targets: ['10.0.0.4:20280', '10.0.0.5:20280', '10.0.0.6:20280']
