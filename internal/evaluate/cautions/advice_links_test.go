package cautions_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bottleneck"
	"convoy/internal/evaluate/advice"
	"convoy/job"
)

// limited is a job of 256 batches in an epoch. The busy ones of 8 workers share each batch, for
// which one of them needs 800 ms, and a step takes further seconds.
func limited(t *testing.T, busy int, further float64, overrides ...string) *api.JobStatus {
	t.Helper()
	f, err := job.Parse([]byte("model: resnet20\ndata: digits\nbatch: 256\nmicro_batches: 8\noptimizer: {lr: 0.1}"), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	r := f.Recipe(job.Data{Name: "digits", Manifest: strings.Repeat("0", 64), Train: 1 << 16, Test: 8, Classes: 10, Channels: 1, Height: 28, Width: 28})
	r.Weights = job.Weights{} // they are not loaded
	if err := r.Check(); err != nil {
		t.Fatal(err)
	}
	compute := 0.8 / float64(busy) * float64(max(1, r.LocalSteps))
	timing := &api.Timing{StepSeconds: compute + further, LinkBytes: 2e6, EnoughWorkers: uint32(busy % 8)}
	for i := range 8 {
		w := &api.WorkerTiming{Worker: fmt.Sprint("w", i+1)}
		if timing.Workers = append(timing.Workers, w); i < busy {
			w.MicroBatches, w.ComputeSeconds, w.ExampleSeconds = uint32(8/busy), compute, 0.8/float64(r.Batch)
		}
	}
	return &api.JobStatus{Recipe: string(r.Canonical()), JobFile: string(f.YAML()), Timing: timing}
}

func TestAdviceForLinks(t *testing.T) {
	loopback, fast := limited(t, 8, 0.3), limited(t, 8, 0.3)
	loopback.Timing.LinkBytes, fast.Timing.LinkBytes = 0, 1e9
	hung := limited(t, 8, 0.3)
	hung.Timing.Cause = bottleneck.CauseHungWorker
	asFlag := strings.NewReplacer("set plan_for=", "plan-for ", "set low_rank=", "low-rank ")
	wide := func(overrides ...string) *api.JobStatus {
		return limited(t, 8, 0.3, append([]string{"model=resnet18", "optimizer=adamw"}, overrides...)...)
	}
	for name, c := range map[string]struct {
		status     *api.JobStatus
		want, says string
	}{
		"thin links":          {limited(t, 8, 0.3), "local_steps=16 3.37, wire=bf16 1.60", "beats this job if it needs less than 3.4 times"},
		"one machine is good": {limited(t, 8, 1.5), "one_machine 2.00, local_steps=32 10.89, wire=bf16 1.88", "beats one machine if it needs less than 5.4 times"},
		"one machine is best": {limited(t, 8, 31.9), "one_machine 40.00, wire=bf16 1.99", "on the machine of w1"},
		"workers in reserve":  {limited(t, 1, 0.3), "one_machine 1.38, local_steps=32 9.03, wire=bf16 1.16", ""},
		// Two workers were no faster, so their links took at least 420 ms.
		"links hidden by reserve": {limited(t, 1, 0.02), "one_machine 1.02, local_steps=32 7.25", ""},
		"rounded already":         {limited(t, 8, 0.3, "wire=bf16"), "local_steps=16 3.37", ""},
		"short rounds":            {limited(t, 8, 0.36, "local_steps=4"), "local_steps=16 1.55, wire=bf16 1.31", ""},
		"the longest rounds":      {limited(t, 8, 3.2, "local_steps=32"), "wire=bf16 1.33", ""},
		// A round would send 10 times the bytes of these factors.
		"factors":                      {limited(t, 8, 0.3, "model=alexnet", "input.resize=224", "batch=32"), "local_steps=32 2.00, wire=bf16 1.60", ""},
		"fine-tuning":                  {limited(t, 8, 0.3, "model.weights=w.pt"), "plan_for=8 2.91, wire=bf16 1.60", "batches of up to 1024"},
		"fine-tuning in large batches": {limited(t, 8, 0.3, "model.weights=w.pt", "batch=1024"), "wire=bf16 1.60", ""},
		"low rank":                     {wide("model.weights=w.pt"), "low_rank=32 3.00, plan_for=8 2.91, wire=bf16 1.60", "times fewer bytes, and an epoch would be an estimated"},
		"low rank, narrow network":     {wide("model=resnet20"), "local_steps=16 3.37, low_rank=16 1.68, wire=bf16 1.60", ""},
		"low rank already":             {wide("low_rank=32"), "wire=bf16 1.60", ""},
		"low rank cannot clip values":  {wide("model.weights=w.pt", "optimizer.clip_value=1"), "plan_for=8 2.91, wire=bf16 1.60", ""},
		"low rank, frozen backbone":    {wide("model.weights=w.pt", "stages=[{freeze: backbone}]"), "plan_for=8 2.91, wire=bf16 1.60", ""},
		"arithmetic limits":            {limited(t, 8, 0.02), "", ""},
		"loopback":                     {loopback, "", ""},
		"fast links":                   {fast, "", ""},
		"a worker hangs":               {hung, "", ""},
		"not measured":                 {&api.JobStatus{}, "", ""},
	} {
		var got, texts []string
		for _, r := range advice.ForLinks(c.status) {
			what := r.Kind
			if r.Setting != "" {
				if what = r.Setting; new(job.Default()).Set(what) != nil || !strings.Contains(r.Text, asFlag.Replace("`--set "+what+"`")) {
					t.Errorf("%s: %s cannot be pasted from: %s", name, what, r.Text)
				}
			}
			got, texts = append(got, fmt.Sprintf("%s %.2f", what, r.SpeedUp)), append(texts, r.Text)
		}
		if strings.Join(got, ", ") != c.want || !strings.Contains(strings.Join(texts, " "), c.says) {
			t.Errorf("%s: %q, want %s with %q:\n%s", name, got, c.want, c.says, strings.Join(texts, "\n"))
		}
	}
}

func TestAdviceThatKeepsTheModelComesFirst(t *testing.T) {
	s := limited(t, 8, 1.5)
	s.Timing.Why, s.Timing.ModelChangingAdvice = "a faster link", "a larger batch"
	got, want := advice.ForSpeed(s), []string{"a faster link", "with the same model", "a larger batch", "another model", "different model"}
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("%q, want paragraphs with %q", got, want)
	}
}
