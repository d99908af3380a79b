package job

import (
	"reflect"
	"strings"
	"testing"
)

var started = Start{Epochs: 2, State: strings.Repeat("1c", 32), Manifest: strings.Repeat("9e", 32)}

// TestStart: a job that continues another one does what one longer job would have
// done, and its recipe says with what it began.
func TestStart(t *testing.T) {
	whole := scheduled(6, Optimizer{LR: 0.5}, Schedule{Type: ScheduleStep, Milestones: []int{1, 4}, Gamma: 0.25, WarmupSteps: 11})
	rest := whole
	rest.Schedule.Start = started
	if err := rest.Check(); err != nil {
		t.Fatal(err)
	}
	all, seq := whole.Sequence(), rest.Sequence()
	before := all.Len() - seq.Len()
	if before != 2*all.PerEpoch() || seq.Overall(0) != before {
		t.Fatalf("%d of %d steps left, the first of them is %d", seq.Len(), all.Len(), seq.Overall(0))
	}
	for step := range seq.Len() {
		if seq.At(step) != all.At(before+step) || seq.TrainingBefore(step) != all.TrainingBefore(before+step) || rest.LearningRate(step) != whole.LearningRate(before+step) {
			t.Errorf("step %d is not step %d of one longer job", step, before+step)
		}
	}
	back, err := ParseRecipe(rest.Canonical())
	if err != nil || !reflect.DeepEqual(back, rest) || rest.Hash() == whole.Hash() {
		t.Errorf("the recipe reads back as %+v, %v", back, err)
	}
}

func TestStartInAJobFile(t *testing.T) {
	f := Default()
	f.Name, f.Model, f.Data.Name, f.Epochs, f.Schedule.Start = "x", "lenet", "digits", 5, started
	f.Schedule.Start.Run = "runs/a b: c"
	back, err := Parse(f.YAML(), "job.yaml")
	if err != nil || back.Schedule.Start != f.Schedule.Start {
		t.Errorf("%+v, %v from\n%s", back.Schedule.Start, err, f.YAML())
	}
	with, d := f.Recipe(sound().Data), sound().Data
	f.Schedule.Start.Run = ""
	if f.Recipe(d).Hash() != with.Hash() {
		t.Error("where the run lies changes the recipe")
	}
	for override, want := range map[string]string{
		"epochs=2":                                         "epochs 2: the state that the job starts from has already trained for 2: ask for more epochs",
		"schedule.start.state=1c":                          "needs the digests",
		"schedule.start.manifest=":                         "needs the digests",
		"schedule.start.epochs=-1":                         "want 0 to",
		"schedule.start.run=a\x00":                         "not a path",
		"schedule.start={epochs: 1, at: x}":                `unknown key`,
		"schedule.start.state=" + "1C" + started.State[2:]: "needs the digests",
	} {
		if _, err := Parse(f.YAML(), "job.yaml", override); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want something about %q", override, err, want)
		}
	}
}
