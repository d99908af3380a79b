package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

func fineTuningPart() part {
	return part{
		name: "fine-tuning", heading: "Fine-tuning ResNet-18", measure: fineTuning, subjects: []string{"all-layers", "head"},
		columns: append(labels("trained"), figure("Convoy's test accuracy, %", "convoy"), figure("PyTorch's", "torch"),
			figure("Convoy's CPU seconds", "convoy_seconds"), figure("PyTorch's", "torch_seconds"), ratio("ratio", "convoy_seconds", "torch_seconds")),
	}
}

// fineTuning fine-tunes on the photos in both programs, with a new seed in each turn. PyTorch gets
// one thread, so that no thread spins while it waits for another.
func fineTuning(ctx context.Context, m *machine, subject string) ([]row, error) {
	if m.photos == "" {
		return nil, errors.New("name the photos with --photos")
	}
	ours := []string{coordinator, "train", "--data", m.photos, "--model", "resnet18", "--pretrained", "--no-progress", "-o", "json"}
	theirs := m.pyTorch("finetune.py", "--data-dir", m.photos, "--threads", "1")
	if subject == "head" {
		ours, theirs = append(ours, "--freeze", "backbone"), append(theirs, "--head")
	}
	r, seed := newRow(subject), 0
	train := func(who string, args []string) error {
		var result struct {
			Accuracy float64 `json:"test_accuracy"`
		}
		own, others, err := timed(ctx, &result, append(args, "--seed", fmt.Sprint(seed))...)
		m.others = append(m.others, others)
		r.add(who, 100*result.Accuracy)
		r.add(who+"_seconds", own.Seconds())
		return err
	}
	err := m.inTurn(func() error {
		seed++
		return inScratch(func(dir string) error { return train("convoy", append(ours, "--out", filepath.Join(dir, "run"))) })
	}, func() error { return train("torch", theirs) })
	return []row{r}, err
}
