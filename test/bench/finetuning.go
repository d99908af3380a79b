package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// A backbone is a choice of pretrained network.
type backbone struct {
	flags string // beside --pretrained
	rival string // the program in test/bench/torch that does the same, if any; SEED is the turn's seed
}

var backbones = []backbone{
	{"--model resnet18", "finetune.py --seed SEED"},
	{"--model dinov2-small", "probe.py"},
	{"--model resnet50 --freeze backbone", ""},
	{"--model mobilenet-v3-small", ""},
}

func fineTuningPart() part {
	return part{
		name: "fine-tuning", page: accuracyPage, subjects: []string{"photos"}, measure: fineTuning,
		columns: append(labels("`--pretrained` with"), figure("test accuracy, %", "convoy"), figure("CPU seconds to train", "convoy_seconds"),
			figure("CPU ms to predict a photo", "predict_ms"),
			figure("PyTorch's accuracy", "torch"), figure("its CPU seconds", "torch_seconds"), ratio("ratio of seconds", "convoy_seconds", "torch_seconds")),
	}
}

// An outcome is what one program achieved in one turn.
type outcome struct {
	Accuracy   float64       `json:"test_accuracy"`
	took, each time.Duration // CPU time of the training, and of a prediction
}

// fineTuning trains each backbone in both programs, with a new seed in each turn. A program has one
// thread, so that no thread spins while it waits for another. Each core takes the next program.
func fineTuning(ctx context.Context, m *machine, _ string) (rows []row, err error) {
	if m.photos == "" {
		return nil, errNoPhotos
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cores)
	type pair struct{ ours, theirs outcome }
	turns := make([][]pair, len(backbones))
	for i, b := range backbones {
		turns[i] = make([]pair, m.turns)
		for turn := range turns[i] {
			t, seed := &turns[i][turn], turn+1
			if b.rival != "" {
				group.Go(func() error { return b.trainRival(ctx, m.photos, seed, &t.theirs) })
			}
			group.Go(func() error {
				return inScratch(func(dir string) error { return b.train(ctx, m.photos, filepath.Join(dir, "run"), seed, &t.ours) })
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, b := range backbones {
		r := newRow("`" + b.flags + "`")
		for _, t := range turns[i] {
			t.ours.addTo(r, "convoy")
			r.add("predict_ms", 1000*t.ours.each.Seconds())
			if b.rival != "" {
				t.theirs.addTo(r, "torch")
			}
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func (t outcome) addTo(r row, program string) {
	r.add(program, 100*t.Accuracy)
	r.add(program+"_seconds", t.took.Seconds())
}

func (b backbone) trainRival(ctx context.Context, photos string, seed int, t *outcome) (err error) {
	args := append(strings.Fields(strings.ReplaceAll(b.rival, "SEED", fmt.Sprint(seed))), "--data-dir", photos, "--threads", "1")
	t.took, _, err = timed(ctx, t, pyTorch(args[0], args[1:]...)...)
	return err
}

func (b backbone) train(ctx context.Context, photos, run string, seed int, t *outcome) (err error) {
	command := fmt.Sprintf("%s train --pretrained %s --seed %d --threads 1 --no-progress -o json", coordinator, b.flags, seed)
	if t.took, _, err = timed(ctx, t, append(strings.Fields(command), "--data", photos, "--out", run)...); err != nil {
		return err
	}
	t.each, err = timePrediction(ctx, run, photos)
	return err
}

// predicted is the number of photos by which a prediction is timed.
const predicted = 48

// timePrediction times `model predict` from a photo's file. A call with one photo tells the time to start.
func timePrediction(ctx context.Context, run, photos string) (time.Duration, error) {
	files, err := filepath.Glob(filepath.Join(photos, "train", "*", "*"))
	if err != nil || len(files) < 2 {
		return 0, errNoPhotos
	}
	files = files[:min(len(files), 1+predicted)]
	var took []time.Duration
	for _, some := range [][]string{files[:1], files} {
		c := pinned(ctx, append([]string{coordinator, "model", "predict", run, "--threads", "1"}, some...)...)
		if err := c.Run(); err != nil {
			return 0, fmt.Errorf("model predict: %w", err)
		}
		took = append(took, c.ProcessState.UserTime()+c.ProcessState.SystemTime())
	}
	return (took[1] - took[0]) / time.Duration(len(files)-1), nil
}
