package coordinator

import (
	"cmp"
	"testing"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/models"
	"convoy/ps"
)

func TestAdmissionByMemory(t *testing.T) {
	file, err := job.Parse([]byte("model: alexnet\ndata: digits\ninput: {resize: 227}\n"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, err := resolveJobFile(file, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	need, err := models.NeedOf(recipe)
	if err != nil {
		t.Fatal(err)
	}
	admit := func(submit *api.JobSubmit, coordinator int64, workers ...int64) error {
		r := clusterMemoryLimits{log: zap.NewNop(), coordinators: []ps.ProcessMemoryLimit{{ID: "a", LimitBytes: 1 << 40}, {ID: "b", LimitBytes: coordinator}, {ID: "c"}}}
		for _, memory := range workers {
			r.workers = append(r.workers, ps.ProcessMemoryLimit{ID: "w", IsWorker: true, LimitBytes: memory})
		}
		return r.checkAndRecordJobMemory(submit, recipe, 1)
	}
	wantError(t, admit(&api.JobSubmit{}, need.CoordinatorFor(1)-1), "on coordinator b")
	wantError(t, admit(&api.JobSubmit{WorkersMin: 3}, need.CoordinatorFor(2)), "on coordinator b")
	wantError(t, admit(&api.JobSubmit{Audit: 1}, need.CoordinatorFor(1)), "on coordinator b")
	wantError(t, admit(&api.JobSubmit{}, 1<<40, need.Worker-1), "on worker w", "0 of 1 workers")
	wantError(t, admit(&api.JobSubmit{WorkersMin: 2}, 1<<40, need.Worker-1, need.Worker), "1 of 2 workers")

	audited := &api.JobSubmit{Audit: 0.5, WorkersMax: 5}
	if err := admit(audited, need.CoordinatorFor(2)); err != nil || audited.WorkersMax != 2 {
		t.Errorf("a job with audits gets at most %d workers, want 2: %v", audited.WorkersMax, err)
	}
	for _, c := range []struct {
		memory   int64
		given    uint32
		summed   uint32 // 0 if memory does not limit it
		reserved int    // workers
	}{
		{1 << 40, 0, 0, 3}, {1 << 40, 2, 0, 2}, {need.CoordinatorFor(2), 0, 2, 2}, {need.CoordinatorFor(2), 5, 2, 2}, {need.CoordinatorFor(2), 1, 2, 1},
	} {
		submit := &api.JobSubmit{WorkersMax: c.given}
		if err := admit(submit, c.memory, need.Worker, need.Worker, 0); err != nil {
			t.Fatal(err)
		}
		if want := cmp.Or(c.summed, minLeaderGradientFanInLimit); submit.WorkersMax != c.given || submit.Needs.Summed != want {
			t.Errorf("%+v: at most %d workers, of which the leader sums %d, want %d", c, submit.WorkersMax, submit.Needs.Summed, want)
		}
		if want := need.CoordinatorFor(c.reserved) - models.ProcessBytes; int64(submit.Needs.Coordinator) != want {
			t.Errorf("%+v: %d bytes, want %d", c, submit.Needs.Coordinator, want)
		}
	}
}

// What a coordinator reserves for ResNet-18 does not grow beyond the workers whose gradients it sums.
func TestAThousandWorkersFitIntoACoordinator(t *testing.T) {
	file, err := job.Parse([]byte("model: resnet18\ndata: digits\ninput: {resize: 224}\nbatch: 4096\nmicro_batches: 1024\n"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, err := resolveJobFile(file, core.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	admit := func(workers int, memory int64) *api.JobSubmit {
		r := clusterMemoryLimits{log: zap.NewNop(), coordinators: []ps.ProcessMemoryLimit{{ID: "a", LimitBytes: memory}}, workers: make([]ps.ProcessMemoryLimit, workers)}
		submit := &api.JobSubmit{}
		if err := r.checkAndRecordJobMemory(submit, recipe, 1); err != nil {
			t.Fatal(err)
		}
		t.Logf("%d workers, %d bytes: %v", workers, memory, submit.Needs)
		return submit
	}
	few, many, small := admit(minLeaderGradientFanInLimit, 32e9), admit(1000, 32e9), admit(1000, 4e9)
	if many.WorkersMax != 0 || many.Needs.Summed != minLeaderGradientFanInLimit || many.Needs.Coordinator != few.Needs.Coordinator || many.Needs.Coordinator > 32e9*4/5 {
		t.Errorf("with 32 GB: %v", many)
	}
	if small.WorkersMax != 0 || small.Needs.Summed >= minLeaderGradientFanInLimit || small.Needs.Coordinator > 4e9 {
		t.Errorf("with 4 GB: %v", small)
	}
}
