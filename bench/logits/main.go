// Command logits prints, as JSON, the logits that a job's network gives image files before its
// first step. bench/torch/interop_published.py compares them with other programs'.
//
//	go run ./bench/logits WEIGHTS DATA IMAGE...
//
// It opens the weights as `coordinator train` does. The head is kept if the folder DATA has as many
// classes. Each image is prepared twice: "file" by data.PrepareFile, and "predict" as `coordinator
// model predict` does.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/inspect"
	"convoy/internal/jobs/source"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: logits WEIGHTS DATA IMAGE...")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "logits:", err)
		os.Exit(1)
	}
}

func run(weights, set string, images []string) error {
	t, err := untrained(weights, set)
	if err != nil {
		return err
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	viewer, all := t.Net.NewPass(pool).Viewer(t.Recipe.Views(0)), map[string][][]float32{}
	for _, path := range images {
		file, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		whole, err := data.PrepareFile(file, t.Recipe.Input)
		if err != nil {
			return err
		}
		predicted, err := t.Image(path, inspect.ImageOptions{})
		if err != nil {
			return err
		}
		for way, input := range map[string][]float32{"file": whole, "predict": predicted.Input} {
			logits := make([]float32, t.Net.Classes())
			viewer.Examine(t.Params, input, nil, nil, logits)
			all[way] = append(all[way], logits)
		}
	}
	return json.NewEncoder(os.Stdout).Encode(all)
}

// untrained returns state 0 of the job.
func untrained(weights, set string) (*inspect.Trained, error) {
	f, err := job.ParseOverrides("data="+set, "model.weights="+weights)
	if err != nil {
		return nil, err
	}
	j, err := source.Opener{}.Job(context.Background(), f)
	if err != nil {
		return nil, err
	}
	defer j.Close()
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		return nil, err
	}
	first, err := models.Initial(j.Recipe)
	if err != nil {
		return nil, err
	}
	return &inspect.Trained{Recipe: j.Recipe, Net: net, Params: first.Params}, state.Load(j.Recipe, j.Initial, first)
}
