package commands

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/commands/clustercmd"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/cmd/internal/cli/follow"
	"convoy/data"
	"convoy/internal/runs"
	"convoy/internal/text/layout"
	"convoy/job"
)

func TestStatusJSON(t *testing.T) {
	var out bytes.Buffer
	s := &api.JobStatus{
		Phase: api.Phase_PHASE_RUNNING, Step: 48, TrainLoss: 0.5, HasTrainLoss: true,
		TestAccuracy: 0.75, TestLoss: 0.6, HasTest: true, TestTop5: 0.875, HasTestTop5: true,
		Recipe: `{"model":"lenet"}`, StartedUnixNanos: 1_500_000_000,
	}
	s.Committed = 1<<53 + 1 // a plain number, whatever its size
	if err := cli.WriteJSON(&out, runs.StatusOf(s)); err != nil {
		t.Fatal(err)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(out.Bytes(), &fields); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"phase": `"running"`, "step": "48", "train_loss": "0.5", "test_accuracy": "0.75", "test_loss": "0.6", "test_top5": "0.875", "committed": "9007199254740993",
		"workers_used": "{}", "started": `"1970-01-01T00:00:01.5Z"`,
	} {
		if got := string(fields[name]); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	if got := fields["recipe"]; !json.Valid(got) || got[0] != '{' {
		t.Errorf("recipe is %s, want an object", got)
	}
	out.Reset()
	if err := cli.WriteJSON(&out, runs.StatusOf(&api.JobStatus{})); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(out.Bytes(), &fields); err != nil || string(fields["train_loss"]) != "null" || string(fields["test_accuracy"]) != "null" || string(fields["test_top5"]) != "null" {
		t.Errorf("what does not exist yet is %s and %s, want null", fields["train_loss"], fields["test_accuracy"])
	}
}

func TestTables(t *testing.T) {
	var out bytes.Buffer
	row := &api.LedgerRow{
		Step: 46, Evaluation: true, Epoch: 1, LossSum: 5, Examples: 10, Chain: bytes.Repeat([]byte{0xab}, 32),
		Workers: []string{"w1", "w2"}, Shares: []*api.Share{{Worker: 0, Low: 0, High: 4}, {Worker: 1, Low: 4, High: 8}, {Worker: 2, Low: 0, High: 1}}, Audited: 1,
	}
	rows := func(yield func(*api.LedgerRow, error) bool) { yield(row, nil) }
	var all jobcmd.Steps
	must(t, all.Set("0:"))
	if err := jobcmd.PrintLedger(layout.Screen{Stream: &out, Width: layout.Unlimited}, jobcmd.Timed(rows, 0, all)); err != nil {
		t.Fatal(err)
	}
	want := "STEP     EPOCH  LOSS    EXAMPLES  CHAIN         STATE  SECONDS  TOOK  WORKERS\n" +
		"46 test  1      0.5000  10        abababababab  -      0.000    -     w1 0-3, w2 4-7, ? 0-0, 1 audited\n"
	if out.String() != want {
		t.Errorf("ledger\n%swant\n%s", out.String(), want)
	}
	out.Reset()
	five := 0.99
	if err := follow.PrintHistory(&out, []runs.EpochJSON{
		{Epoch: 1, LearningRate: 0.05, TrainLoss: 1.25, TrainAccuracy: 0.5, TestLoss: new(1.0), TestAccuracy: new(0.625), TestTop5: &five, Seconds: 2.25},
		{Epoch: 2, LearningRate: 1e-6, TrainLoss: 0.25, TrainAccuracy: 0.875, TestLoss: new(0.5), TestAccuracy: new(0.75), TestTop5: nil, Seconds: 60},
	}); err != nil {
		t.Fatal(err)
	}
	want = "EPOCH  LR     TRAIN LOSS  TRAIN ACCURACY  TEST LOSS  TOP-1    TOP-5    SECONDS\n" +
		"1      0.05   1.2500      50.00 %         1.0000     62.50 %  99.00 %  2.2\n" +
		"2      1e-06  0.2500      87.50 %         0.5000     75.00 %  -        60.0\n"
	if out.String() != want {
		t.Errorf("history\n%swant\n%s", out.String(), want)
	}
	out.Reset()
	cluster := &api.ClusterStatus{
		Cluster: "convoy", Leader: "a", Term: 3, SurvivableFailures: new(uint32(0)),
		Replicas: []*api.ReplicaStatus{{Id: "a", Address: "h:1", RaftAddress: "h:2", Stage: "voter", Reachable: true, Job: "j", Step: 7, Page: &api.WebPage{Url: "http://h:3/"}}},
	}
	if err := clustercmd.PrintCluster(layout.Screen{Stream: &out, Width: layout.Standard}, cluster); err != nil {
		t.Fatal(err)
	}
	want = "cluster convoy, leader a, term 3\nthe cluster stops if its only coordinator fails\n\n" +
		"COORDINATOR  ADDRESS  RAFT  STAGE  REACHABLE  NATS\n" +
		"a            h:1      h:2   voter  yes        no\n\n" +
		"COORDINATOR  JOB  STATE  PAGE\n" +
		"a            j    7      http://h:3/\n" +
		"\nno workers: start some with `worker`\n"
	if out.String() != want {
		t.Errorf("cluster\n%swant\n%s", out.String(), want)
	}
}

func TestClusterStatusShowsDrainsAndFaults(t *testing.T) {
	drain := &api.Drain{Reason: "fan\n\x1b[2J", By: "ann"}
	cluster := &api.ClusterStatus{Workers: []*api.WorkerStatus{
		{Id: "a-1", Machine: "a", Drain: drain},
		{Id: "a-2", Machine: "a", Drain: drain, Job: "j"},
		{Id: "b", Drain: &api.Drain{}, Health: &api.WorkerHealth{State: "backed_off", Reason: "crashed 4 times", RetrySeconds: 80}},
		{Id: "c", Job: "j", Health: &api.WorkerHealth{State: "on_trial", Reason: "froze 3 times"}},
		{Id: "healthy"},
	}}
	var out bytes.Buffer
	must(t, clustercmd.PrintCluster(layout.Screen{Stream: &out, Width: layout.Standard}, cluster))
	want := `
MACHINE  CONDITION   REASON
a        draining    fan\n\x1b[2J (by ann)
b        drained     -
b        backed off  crashed 4 times; next trial in 1m20s
c        on trial    froze 3 times
`
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("cluster\n%swant at its end%s", out.String(), want)
	}
}

func TestWhyOmitsTheTableWithoutSteps(t *testing.T) {
	var out bytes.Buffer
	must(t, jobcmd.PrintWhy(&out, &api.JobStatus{Timing: &api.Timing{Why: "w1 hangs.", Workers: []*api.WorkerTiming{{Worker: "w1", HungSeconds: 9}}}}))
	if out.String() != "w1 hangs.\n" {
		t.Errorf("%q, want only the cause", out.String())
	}
}

func TestWhyFits(t *testing.T) {
	const name = "workstation-17.lab.example.org-41233"
	file, err := job.Parse([]byte("model: lenet\ndata: digits"), "job.yaml")
	must(t, err)
	s := &api.JobStatus{Recipe: string(file.Recipe(data.Digits().Manifest.ForRecipe()).Canonical()), Timing: &api.Timing{
		Why: strings.Repeat(name+" is slow ", 5), Gain: math.NaN(), StepSeconds: 20, LinkBytes: 1e6,
		Workers: []*api.WorkerTiming{{Worker: name, WaitsFor: name, ComputeSeconds: 4, WaitSeconds: 12}},
	}}
	var words, object bytes.Buffer
	tour := newTour(t)
	must(t, errors.Join(jobcmd.PrintWhy(layout.Fitted(&words), s), cli.WriteJSON(&object, runs.StatusOf(s))))
	tour.fits("job status --why", words.String())
	tour.valid("job-status", object.String())
	if both := words.String() + object.String(); !strings.Contains(words.String(), "local_steps=") || !strings.Contains(object.String(), `"setting": "wire=bf16"`) {
		t.Errorf("remedies are missing:\n%s", both)
	}
}
