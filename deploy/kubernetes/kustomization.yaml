# A cluster of three coordinators and 1 to 8 workers. docs/guides/kubernetes.md shows how to
# make the namespace and the secrets first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: convoy
resources: [coordinators.yaml, workers.yaml]
images: # where you have pushed those of `make images`
  - {name: convoy-coordinator, newName: registry.example/convoy-coordinator, newTag: "1"}
  - {name: convoy-worker, newName: registry.example/convoy-worker, newTag: "1"}
