package train_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"convoy/job"
	"convoy/test/clustertest"
	"convoy/train"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The network is small, because checkpoints take most of a short run's time.
const photosJob = `name: small-conv
model: {layers: [{type: conv, out: 4, kernel: 4, stride: 4}, {type: relu}, {type: flatten}, {type: linear, out: 16}, {type: relu}, {type: linear, out: 2}]}
data: photos
batch: 8
`

// inPhotos makes a folder with the data set photos the working directory.
func inPhotos(t *testing.T) {
	dir := withPhotos()
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Chdir(dir)
}

func parse(t *testing.T, overrides ...string) job.File {
	t.Helper()
	file, err := job.Parse([]byte(photosJob), "job.yaml", overrides...)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestCancelAndResume(t *testing.T) {
	inPhotos(t)
	var kinds []string
	whole, err := train.Run(t.Context(), parse(t, "epochs=8"), train.Options{Events: func(e train.Event) { kinds = append(kinds, fmt.Sprintf("%T", e)) }})
	if err != nil {
		t.Fatal(err)
	}
	if at := func(kind string) int { return slices.Index(kinds, "train."+kind) }; at("Progress") != 0 || at("Started") < 0 || at("Step") < at("Started") {
		t.Errorf("events %v", slices.Compact(kinds))
	}
	if whole.Dir != filepath.Join("runs", "small-conv-1") || len(whole.History) != 8 || whole.Stored {
		t.Errorf("result %+v", whole)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	remove := clustertest.StallAfter("small-conv", 30)
	_, err = train.Run(ctx, parse(t, "epochs=8"), train.Options{Dir: "cancelled", Events: func(e train.Event) {
		if _, ok := e.(train.Started); ok {
			cancel()
		}
	}})
	remove()
	if !errors.Is(err, train.ErrInterrupted) {
		t.Fatalf("a cancelled run ended with %v", err)
	}
	for _, stored := range []bool{false, true} {
		got, err := train.Resume(t.Context(), "cancelled", train.Options{Workers: 2})
		if err != nil || got.Digest != whole.Digest || got.Stored != stored {
			t.Fatalf("resumed: %+v, %v; want digest %s", got, err, whole.Digest)
		}
	}
	longer, err := train.Resume(t.Context(), whole.Dir, train.Options{Dir: "longer"}, "epochs=9")
	if err != nil || longer.Dir != "longer" || longer.History[0].Epoch != 9 {
		t.Errorf("continued: %+v, %v", longer, err)
	}
}

func TestKindsOfErrors(t *testing.T) {
	inPhotos(t)
	kinds := []error{train.ErrBadInput, train.ErrInterrupted, train.ErrCancelled, train.ErrDiskFull, train.ErrDiverged, train.ErrNoWinner}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	run := func(ctx context.Context, file job.File, o train.Options) error {
		_, err := train.Run(ctx, file, o)
		return err
	}
	_, noRun := train.Resume(t.Context(), "photos", train.Options{})
	_, noTrials := train.Sweep(t.Context(), job.Sweep{}, train.Options{})
	for name, c := range map[string]struct{ err, want error }{
		"no data":     {run(t.Context(), parse(t, "data=nowhere"), train.Options{}), train.ErrBadInput},
		"no cluster":  {run(t.Context(), parse(t, "model.weights=some-job"), train.Options{}), train.ErrBadInput},
		"empty file":  {run(t.Context(), job.File{}, train.Options{}), train.ErrBadInput},
		"workers":     {run(t.Context(), parse(t), train.Options{Workers: -1}), train.ErrBadInput},
		"full folder": {run(t.Context(), parse(t), train.Options{Dir: "photos"}), train.ErrBadInput},
		"no run":      {noRun, train.ErrBadInput},
		"no trials":   {noTrials, train.ErrBadInput},
		"ended":       {run(ended, parse(t), train.Options{}), train.ErrInterrupted},
		"diverged":    {run(t.Context(), parse(t, "optimizer.lr=1e30"), train.Options{}), train.ErrDiverged},
	} {
		for _, kind := range kinds {
			if is := errors.Is(c.err, kind); is != (kind == c.want) {
				t.Errorf("%s: errors.Is(%v, %v) is %v", name, c.err, kind, is)
			}
		}
	}
}

func TestSweep(t *testing.T) {
	inPhotos(t)
	sweep, err := job.ParseSweep([]byte(photosJob+"epochs: 1\nsweep: {method: grid, parameters: {optimizer.lr: [1e30, 0.01]}}"), "sweep.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var ended []int
	got, err := train.Sweep(t.Context(), sweep, train.Options{Workers: 1, Events: func(e train.Event) {
		if e, ok := e.(train.TrialEnded); ok {
			ended = append(ended, e.Number)
		}
	}})
	if slices.Sort(ended); err != nil || got.Record.Winner != 2 || !slices.Equal(ended, []int{1, 2}) {
		t.Fatalf("%+v, %v; trials %v ended", got, err, ended)
	}
	if _, err := os.Stat(got.ModelFile); err != nil {
		t.Error(err)
	}
	again, err := train.ResumeSweep(t.Context(), got.Dir, train.Options{})
	if err != nil || again.ModelFile != got.ModelFile {
		t.Errorf("resumed: %+v, %v", again, err)
	}
}

func TestLinksNoCommandLine(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	if found := regexp.MustCompile(`(?m)^(.*/(cobra|pflag)|convoy/internal/(cli|web).*)$`).FindAll(out, -1); found != nil {
		t.Errorf("train depends on %s", found)
	}
}
