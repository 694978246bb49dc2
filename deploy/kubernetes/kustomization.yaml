# Three stores and three PD members with TLS. See docs/operations/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The addresses in raft_config.json and store.yaml, and the certificate, contain this namespace.
namespace: nokv
resources: [store.yaml, pd.yaml]
images:
  - { name: nokv, newName: registry.example.com/nokv, newTag: 0.11.0 }
configMapGenerator:
  - name: nokv-topology
    files: [raft_config.json]
  - name: nokv-env
    literals:
      - NOKV_CONFIG=/etc/nokv/raft_config.json
      - NOKV_SECRET_FILE=/etc/nokv/nokv.secret
      - NOKV_TLS_CA=/etc/nokv/ca.pem
      - NOKV_TLS_CERT=/etc/nokv/node-nokv.pem
      - NOKV_TLS_KEY=/etc/nokv/node-nokv.key
      - NOKV_SERVE_REDIS_TLS=true
      # To encrypt the volumes, add data.key to the Secret, and enable the next line before the first start.
      # See docs/operations/encryption.md.
      #- NOKV_ENCRYPTION_KEY_FILE=/etc/nokv/data.key
