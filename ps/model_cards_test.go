package ps

import (
	"context"
	"errors"
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/job"
)

// A replica that lacks the manifest must not write a card without names.
func TestCardWaitsForTheManifest(t *testing.T) {
	about := core.Manifest{Name: "pets", Classes: 2, ClassNames: []string{"cat", "dog"}, Channels: 1, Height: 1, Width: 1}
	set, err := core.Import(about, twoClasses{}, twoClasses{})
	if err != nil {
		t.Fatal(err)
	}
	c := &modelCardBuilder{
		recipe: job.Default().Recipe(set.Manifest.ForRecipe()), dataStoreDir: t.TempDir(),
		resolveInputPreprocessing: func(job.Recipe) (job.Input, error) { return job.Input{Normalize: job.NormalizeUnit}, nil },
	}
	record := &api.JobRecord{Submit: &api.JobSubmit{Card: &api.CardFacts{Background: "black"}}}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got, err := c.build(ended, record, 1); got != nil || err != nil {
		t.Errorf("a job from before the upgrade has %+v, %v", got, err)
	}
	record.Carded = true
	if got, err := c.build(ended, record, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("without the manifest: %+v, %v", got, err)
	}
	store, err := core.OpenStore(c.dataStoreDir)
	if err == nil {
		err = store.PutManifest(set.Manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.build(ended, record, 1); err != nil || !slices.Equal(got.Classes, about.ClassNames) || got.Input.Background != "black" {
		t.Errorf("with the manifest: %+v, %v", got, err)
	}
}
