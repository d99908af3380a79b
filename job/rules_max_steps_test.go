package job

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestATrialTakesExactlyItsSteps(t *testing.T) {
	kinds := copyOf(jobKinds)
	for _, more := range []string{
		"epochs=9 schedule={type:\tcosine,warmup_epochs:\t2,warmup_from:\t0.1} stop_after=8", "schedule={type:\tstep,milestones:\t[1,2]}",
		"data.window=2", "sampling=sequential", "local_steps=4", "average={decay:\t0.9,every:\t50}", "drop_last=true", "epoch_examples=800",
	} {
		kinds[more] = jobKind{"model=resnet20 " + more, withoutConfig}
	}
	for name, kind := range kinds {
		j := kind.job(t)
		for _, steps := range []int{1, 2, 7, 11} {
			f, err := j.with(lookup("max_steps"), strconv.Itoa(steps))
			r := f.Recipe(photos900)
			if err == nil {
				err = f.Fits(photos900)
			}
			if err != nil || r.checkSteps() != nil || r.batches() != steps || r.Epochs != 1 {
				t.Errorf("%s: %d epochs of %d steps, want one of %d: %v, %v", name, r.Epochs, r.Sequence().BatchesPerEpoch(), steps, err, r.checkSteps())
			}
			if f.Batch != j.usual.Batch || f.Optimizer.LR != j.usual.Optimizer.LR || len(f.Stages) != min(len(j.usual.Stages), steps) {
				t.Errorf("%s: %d steps change %v", name, steps, changedKeys(j.usual, f))
			}
			fold := withFacts(f, Facts{Data: &photos900, Network: j.facts.Network})
			if changed := changedKeys(f, fold); changed != nil {
				t.Errorf("%s: resolving the trial again, as for a fold, changes %v", name, changed)
			}
		}
	}
}

func TestMaxStepsTellsOnlyOfAJobThatItShortens(t *testing.T) {
	for overrides, want := range map[string]string{
		"max_steps=86":                    "shortened it to 86 of its 87 training steps",
		"max_steps=87":                    "",
		"max_steps=29 sampling=balanced":  "give at most 28",
		"max_steps=100 epochs=9 batch=10": "100 of its 810",
	} {
		typed := typedJob(t, "model=resnet20 "+overrides)
		f, trace, err := Resolve(typed, Facts{Data: &photos900, Network: &BuiltNetwork{}})
		said := trace.Notices().Cautions().Lines()
		if err != nil {
			said = append(said, err.Error())
		}
		if (said == nil) != (want == "") || !strings.Contains(strings.Join(said, ""), want) || want == "" && f.Epochs != defaultEpochs {
			t.Errorf("%s: %d epochs and %q, want %q", overrides, f.Epochs, said, want)
		}
	}
}

func TestAShortenedFixedOrderWaitsForUpgradedMembers(t *testing.T) {
	var versions []uint32
	for _, kind := range []string{"resnet", "balanced"} {
		f, _ := jobKinds[kind].job(t).with(lookup("max_steps"), "5")
		versions = append(versions, LogVersion(f.Recipe(photos900).Canonical(), f.YAML()))
	}
	if !slices.Equal(versions, []uint32{0, 11}) {
		t.Errorf("the trials wait for the versions %d of the log", versions)
	}
}
