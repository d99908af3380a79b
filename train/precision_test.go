package train_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels"
	"convoy/train"
)

// wideLayers has every kind of convolution that takes integers.
const wideLayers = `model.layers=[{type: conv, out: 64, kernel: 3, stride: 2, padding: 1}, {type: batchnorm}, {type: relu},
  {type: conv, out: 64, kernel: 3, padding: 1}, {type: batchnorm}, {type: relu},
  {type: conv, out: 64, kernel: 3, stride: 2, padding: 1}, {type: batchnorm}, {type: relu},
  {type: conv, out: 64, kernel: 1}, {type: batchnorm}, {type: relu},
  {type: conv, out: 64, kernel: 1}, {type: relu}, {type: gap}, {type: linear, out: 2}]`

func TestMixedPrecisionHasOneDigest(t *testing.T) {
	skip.Long(t)
	inPhotos(t)
	for name, settings := range map[string][]string{
		"plain":       nil,
		"stages":      {"stages=[{epochs: 1, freeze: [backbone]}, {}]"},
		"local steps": {"local_steps=2"},
	} {
		digest := func(precision string, workers, threads int) string {
			file := parse(t, append([]string{wideLayers, "epochs=2", "batch=16", "micro_batches=4", "optimizer.lr=0.01", "precision=" + precision}, settings...)...)
			result, err := train.Run(t.Context(), file, train.Options{Workers: workers, Threads: threads})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return result.Digest
		}
		want := digest("mixed", 1, 1)
		if want == digest("fp32", 1, 1) {
			t.Errorf("%s: mixed precision has the digest of float32", name)
		}
		for _, c := range []struct{ workers, threads int }{{1, 3}, {1, 16}, {3, 1}} {
			if got := digest("mixed", c.workers, c.threads); got != want {
				t.Errorf("%s with %+v: digest %s, want %s", name, c, got, want)
			}
		}
	}
}

func TestLongRunMentionsMixedPrecision(t *testing.T) {
	inPhotos(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	mentions := 0
	_, err := train.Run(ctx, parse(t, wideLayers, "epochs=10000000"), train.Options{Threads: 1, Events: func(e train.Event) {
		switch e := e.(type) {
		case train.Note:
			mentions += strings.Count(string(e), "--precision mixed")
		case train.Started:
			cancel()
		}
	}})
	if !errors.Is(err, train.ErrInterrupted) || mentions > 1 || (mentions == 1) != kernels.IntegersPay() {
		t.Errorf("%d mentions, and integers pay: %t; the run ended with %v", mentions, kernels.IntegersPay(), err)
	}
}
