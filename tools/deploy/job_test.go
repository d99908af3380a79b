package deploy

import (
	"fmt"
	"testing"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

func TestIndexedJob(t *testing.T) {
	var job batch.Job
	var claim core.PersistentVolumeClaim
	objects(t, read(t, "deploy/kubernetes-job/job.yaml"), map[string]any{"batch/v1 Job": &job})
	objects(t, read(t, "deploy/kubernetes-job/volume.yaml"), map[string]any{"v1 PersistentVolumeClaim": &claim})
	p, pods := newPod("", job.Spec.Template.Spec), *job.Spec.Completions
	check(t, *job.Spec.CompletionMode == batch.IndexedCompletion, "the pods get no numbers")
	check(t, *job.Spec.Parallelism == pods && p.env["CONVOY_TASKS"] == fmt.Sprint(pods), "parallelism and CONVOY_TASKS are not %d", pods)
	checkCommand(t, append([]string{p.program()}, p.Args...), nil)
	for _, dir := range []string{p.flags["--out"], p.env["XDG_CACHE_HOME"]} {
		on := p.volume(dir).PersistentVolumeClaim
		check(t, on != nil && on.ClaimName == claim.Name && claim.Spec.AccessModes[0] == core.ReadWriteMany, "the pods do not share %s", dir)
	}
	check(t, p.volume("/tmp").EmptyDir != nil, "the pods cannot write /tmp")
	// Go's exit code for a crash is that of wrong input, which fails the Job.
	check(t, p.env["GOTRACEBACK"] == "crash", "a crash exits with 2")
	shared := job.Spec.Template.Spec.ShareProcessNamespace
	check(t, shared != nil && *shared, "the program is process 1, so a crash exits with 2 despite GOTRACEBACK")
	p.Resources.Requests = p.Resources.Limits // Kubernetes' default
	p.checkConfinement(t)
}
