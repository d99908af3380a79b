package main

import (
	"context"
	"fmt"
	"path/filepath"

	"convoy/data"
	"convoy/job"
)

// The losses of the first comparedSteps steps may differ by up to lossBound, the final
// accuracies by up to accuracyBound.
const (
	comparedSteps = 50
	lossBound     = 1e-3
	accuracyBound = 0.01
)

func accuracyPart() part {
	return part{
		name: "accuracy", measure: accuracy, subjects: []string{"cifar-vgg", "cifar-nin", "cifar-googlenet"},
		columns: append(labels("job"), figure("largest difference of the first losses, 10⁻⁶", "loss_difference"), figure("Convoy's test accuracy, %", "convoy"), figure("PyTorch's", "torch")),
	}
}

// accuracy trains an example's network with Convoy and with PyTorch, from the same parameters and
// on the same photos in the same order. It fails if losses or accuracies differ by more than their bounds.
func accuracy(ctx context.Context, m *machine, example string) ([]row, error) {
	if m.photos == "" {
		return nil, errNoPhotos
	}
	var c comparison
	err := inScratch(func(dir string) error {
		var ours trained
		run, plan := filepath.Join(dir, "run"), filepath.Join(dir, "plan")
		_, err := call(ctx, &ours, coordinator, "train", "--job", "examples/"+example+".yaml", "--data-dir", m.photos, "--out", run, "--threads", fmt.Sprint(cores), "-o", "json")
		if err != nil {
			return err
		}
		losses, err := lossesOf(run)
		if err != nil {
			return err
		}
		theirs, err := trainInPyTorch(ctx, m, ours.Recipe, plan)
		if err != nil {
			return err
		}
		return c.fill(ours, losses, theirs)
	})
	if err != nil {
		return nil, err
	}
	r := newRow(example)
	r.add("loss_difference", 1e6*c.greatest)
	r.add("convoy", 100*c.ours)
	r.add("torch", 100*c.theirs)
	return []row{r}, c.check()
}

// trainInPyTorch exports a recipe's initial state and order into dir, and trains from them.
func trainInPyTorch(ctx context.Context, m *machine, recipe job.Recipe, dir string) (r torchResult, err error) {
	if err := repeatable(recipe); err != nil {
		return r, err
	}
	set, err := data.Open(recipe.Data.Name, m.photos)
	if err == nil {
		err = export(dir, recipe, set)
	}
	if err == nil {
		_, err = call(ctx, &r, pyTorch("train_job.py", "--plan", dir, "--data-dir", m.photos)...)
	}
	return r, err
}
