package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/cmd/internal/cli"
)

// A backbone is a choice of pretrained network.
type backbone struct {
	name, flags string
	frozen      bool // further seeds cost next to nothing
	rival       bool // probe.py does the same
}

var backbones = []backbone{
	{name: "resnet18", flags: "--model resnet18"},
	{name: "resnet50", flags: "--model resnet50 --freeze backbone", frozen: true},
	{name: "dinov2-small", flags: "--model dinov2-small", frozen: true, rival: true},
}

func backbonesPart() part {
	p := part{
		name: "backbones", heading: "Pretrained backbones",
		columns: append(labels("`--pretrained` with", "photos"), figure("test accuracy, %", "convoy"), figure("CPU seconds to train", "convoy_seconds"),
			figure("CPU ms to predict a photo", "predict_ms"),
			figure("Python's accuracy", "python"), figure("its CPU seconds", "python_seconds"), ratio("ratio of seconds", "convoy_seconds", "python_seconds")),
	}
	byName := map[string]backbone{}
	for _, b := range backbones {
		p.subjects, byName[b.name] = append(p.subjects, b.name), b
	}
	p.measure = func(ctx context.Context, m *machine, subject string) (rows []row, err error) {
		if m.photos == "" {
			return nil, errors.New("name the photos with --photos")
		}
		for photos := range strings.SplitSeq(m.photos, ",") {
			t := transfer{byName[subject], m, photos, newRow("`"+byName[subject].flags+"`", filepath.Base(photos))}
			if err := inScratch(func(dir string) error { return t.measure(ctx, dir) }); err != nil {
				return nil, err
			}
			rows = append(rows, t.row)
		}
		return rows, nil
	}
	return p
}

// A transfer measures a backbone on one set of photos. All programs get one thread, so that no
// thread spins while it waits for another.
type transfer struct {
	backbone
	m      *machine
	photos string
	row    row
}

// measure times each turn with empty caches. The further seeds read the last turn's features.
func (t transfer) measure(ctx context.Context, dir string) error {
	seed, cache := 0, ""
	run := func() string { return filepath.Join(dir, fmt.Sprint("run-", seed)) }
	train := func() contender {
		seed++
		args := []string{
			"env", cli.UserCacheVariable + "=" + cache, coordinator, "train", "--data", t.photos, "--pretrained",
			"--seed", fmt.Sprint(seed), "--out", run(), "--threads", "1", "--no-progress", "-o", "json",
		}
		return contender{"convoy", append(args, strings.Fields(t.flags)...)}
	}
	err := t.m.inTurn(func() error {
		cache = filepath.Join(dir, fmt.Sprint("cache-", seed))
		all := []contender{train()}
		if t.rival { // Convoy gets two fifths of the core, so that both end at about the same time
			all[0].args = append([]string{"nice", "-n", "2"}, all[0].args...)
			all = append(all, contender{"python", t.m.pyTorch("probe.py", "--data-dir", t.photos, "--threads", "1")})
		}
		took, err := t.onOneCore(ctx, all...)
		for i, c := range all {
			t.row.add(c.name+"_seconds", took[i].Seconds())
		}
		return err
	})
	for err == nil && t.frozen && seed < t.m.seeds {
		_, err = t.onOneCore(ctx, train())
	}
	if err != nil {
		return err
	}
	return t.predict(ctx, run())
}

// A contender is a program that prints a test accuracy.
type contender struct {
	name string
	args []string
}

// onOneCore runs programs together, adds their accuracies to the row, and returns their CPU times. They
// take turns of milliseconds. The speed of a virtual machine drifts by more than a tenth within the
// minutes that one of them takes, so the ratio of two whole runs says little.
func (t transfer) onOneCore(ctx context.Context, all ...contender) ([]time.Duration, error) {
	took, results := make([]time.Duration, len(all)), make([]struct {
		Accuracy float64 `json:"test_accuracy"`
	}, len(all))
	watch := startWatch()
	group, ctx := errgroup.WithContext(ctx)
	for i, c := range all {
		if taskset, err := exec.LookPath("taskset"); err == nil {
			c.args = append([]string{taskset, "--cpu-list", "0"}, c.args...)
		}
		group.Go(func() (err error) {
			took[i], _, err = timed(ctx, &results[i], c.args...)
			return err
		})
	}
	err := group.Wait()
	var own time.Duration
	for i, c := range all {
		t.row.add(c.name, 100*results[i].Accuracy)
		own += took[i]
	}
	t.m.others = append(t.m.others, watch(own))
	return took, err
}

// predicted is the number of photos by which a prediction is timed.
const predicted = 48

// predict times `model predict` from a photo's file. A call with one photo tells the time to start.
func (t transfer) predict(ctx context.Context, run string) error {
	files, err := filepath.Glob(filepath.Join(t.photos, "train", "*", "*"))
	if err != nil || len(files) < 2 {
		return fmt.Errorf("%s has no photos in train/CLASS", t.photos)
	}
	files = files[:min(len(files), 1+predicted)]
	var seconds []float64
	for _, some := range [][]string{files[:1], files} {
		c := pinned(ctx, append([]string{coordinator, "model", "predict", run, "--threads", "1"}, some...)...)
		if err := c.Run(); err != nil {
			return fmt.Errorf("model predict: %w", err)
		}
		seconds = append(seconds, (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds())
	}
	t.row.add("predict_ms", 1000*(seconds[1]-seconds[0])/float64(len(files)-1))
	return nil
}
