//go:build long

// Package randomjobs tests that a job that is accepted can run. It draws job files from seeds,
// with all types of layers, nested, and with attributes up to their limits and beyond. Each file
// is rejected with a sentence, or it trains, evaluates and exports.
//
// `make random-jobs SEEDS=1 FIRST=17` repeats one job.
package randomjobs

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// usual is the number of seeds that must cover all that the test is for.
const usual = 325

var (
	first = flag.Uint64("jobs.first", 1, "the seed of the first job")
	seeds = flag.Uint64("jobs.seeds", usual, "the number of jobs")
)

// What becomes of a job.
const (
	rejected  = "rejected"
	trained   = "trained"
	overflows = "accepted, overflows by an extreme number"
	diverges  = "accepted, diverges"
	tooLarge  = "accepted, too large for this test"
	failed    = "failed"
)

func TestRandomJobs(t *testing.T) {
	if err := kernels.CheckVariable(); err != nil {
		t.Fatal(err)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a small heap with much garbage
	dir, outcomes, ran := t.TempDir(), map[string]uint64{}, map[string]int{}
	for seed := *first; seed < *first+*seeds; seed++ {
		var s sample
		outcome, err := s.try(seed, dir, ran)
		if err != nil {
			t.Errorf("seed %d, %d threads, %+v: %v\n%s", seed, s.threads, s.recipe.Data, err, s.text)
			outcome = failed
		}
		outcomes[outcome]++
	}
	for _, o := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%6d %s", outcomes[o], o)
	}
	t.Logf("with the kernels %s, jobs trained with: %v", kernels.Implementation(), ran)
	if *seeds < usual {
		return
	}
	if outcomes[trained] < *seeds/2 || outcomes[rejected] < *seeds/10 {
		t.Error("want at least half of the jobs trained, and a tenth rejected")
	}
	if outcomes[diverges] > 1+*seeds/1000 {
		t.Error("want at most one job in a thousand to diverge")
	}
	for _, name := range append(nn.Types(), features...) {
		if ran[name] == 0 {
			t.Errorf("no job trained with %s", name)
		}
	}
}

// features are what some jobs must train with, besides the types of layers.
var features = []string{
	"lanes", "direct", "1×1", "depthwise", "Winograd F(4×4,3×3)", "Winograd F(2×2,5×5)", "a table",
	"a wide maxpool", "factors", "factors by link", "bf16", "frozen layers", "stages", "views", "augment",
	"resized_crop", "trivial", "mixing", "drop_last", "share_last", "local_steps", "low_rank",
}

// try takes the job of a seed as far as it goes, and counts in ran what it trained with.
func (s *sample) try(seed uint64, dir string, ran map[string]int) (outcome string, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
		}
	}()
	if err := s.draw(seed); err != nil {
		return failed, err
	}
	if s.rejection != nil {
		return rejected, sentence(s.rejection)
	}
	r, err := job.ParseRecipe(s.recipe.Canonical()) // as workers get it
	if err != nil {
		return failed, err
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return failed, err
	}
	if need, err := models.NeedOf(r); err != nil || need.Worker < models.ProcessBytes {
		return failed, fmt.Errorf("a worker needs %d bytes: %v", need.Worker, err)
	}
	if work(net, r.Data.Train+r.Data.Test) > mostWork {
		return tooLarge, nil
	}
	err = s.run(net, dir)
	switch {
	case errors.Is(err, errNotFinite) && s.extreme:
		return overflows, nil
	case errors.Is(err, errDiverged):
		return diverges, nil
	}
	for _, name := range used(r, net) {
		ran[name]++
	}
	if err == nil && !s.extreme {
		err = s.runWithLowRank(net, seed, dir, ran)
	}
	return trained, err
}

// runWithLowRank trains a job again with low-rank gradients, if its network has a layer that is wide enough.
func (s *sample) runWithLowRank(net *nn.Net, seed uint64, dir string, ran map[string]int) error {
	largest := min(gradient.MaxRank(net.Layout()), 40)
	if largest == 0 || s.recipe.Local() {
		return nil
	}
	s.text = optimizerLine.ReplaceAllString(s.text, "") + fmt.Sprintf("optimizer: {type: adamw}\nlow_rank: %d\n", 1+int(seed)%largest)
	if s.file, s.recipe, s.rejection = s.resolve(); s.rejection != nil { // a stage may freeze the wide layers
		return sentence(s.rejection)
	}
	ran["low_rank"]++
	return s.run(net, dir)
}

var (
	optimizerLine = regexp.MustCompile(`(?m)^optimizer: .*\n`)
	// A message begins with its place in the file, and has several words after it.
	placed = regexp.MustCompile(`^(job\.yaml(:\d+:\d+)?: )?[a-z]\S*( \S+){4,}$`)
	goText = regexp.MustCompile(`runtime error|%!|<nil>|0x[0-9a-f]{6}|\{[A-Z]\w*:|\{-?\d|\b(nn|kernels)[.:] ?[A-Z]`)
)

// sentence returns an error unless a rejection is written for users.
func sentence(rejection error) error {
	if text := rejection.Error(); !placed.MatchString(text) || goText.MatchString(text) {
		return fmt.Errorf("the rejection is not a sentence: %w", rejection)
	}
	return nil
}

func TestSentence(t *testing.T) {
	for _, text := range []string{
		"job.yaml:2:3: layer 0: convolution {C:1 H:28 W:28}: the weights have too many elements",
		"job.yaml: runtime error: index out of range [3] with length 3",
		"job.yaml:2:3: EOF",
	} {
		if sentence(errors.New(text)) == nil {
			t.Errorf("%q counts as a sentence", text)
		}
	}
}

// mostWork is the work of the largest job that the test trains.
const mostWork = 1e9

// work estimates the time that training takes, in multiplications.
func work(net *nn.Net, examples int) float64 {
	w := float64(net.MACs()) + 100*float64(net.Input().Len())
	for _, l := range net.Layers() {
		w += 100 * float64(l.Out.Len())
		if l.Type == "lrn" { // mostly without vectors, and a sum may cover all channels
			w += float64(1000+40*l.Out.C) * float64(max(l.Out.C, 16)*l.Out.H*l.Out.W)
		}
		if c := l.Conv; c != nil { // outputs are padded to whole vectors, and inputs are copied with their padding
			w += 16 * (float64(l.MACs)/float64(c.O)*float64(max(c.Groups, 1)) + float64(c.C*(c.H+2*c.PadH)*(c.W+2*c.PadW))/64)
		}
	}
	w = w*float64(examples) + 500*float64(net.NumParams())
	if resolve.StartsWithWhitening(net) {
		patch := float64(net.Layers()[0].Out.C / 2)
		w += 200 * patch * patch * patch
	}
	return w
}

// used lists the types of layers and the features of a job.
func used(r job.Recipe, net *nn.Net) []string {
	has := map[string]bool{
		"factors": r.Form(net.Layout()).Row > 0, "factors by link": r.Factors == job.FactorsByLink, "bf16": r.BFloat16(),
		"frozen layers": len(r.Weights.Freeze) > 0, "stages": len(r.Stages) > 1, "views": r.Evaluation != job.Evaluation{}, "augment": r.Augment != job.Augment{},
		"resized_crop": r.Augment.ResizedCrop > 0, "trivial": r.Augment.Trivial, "mixing": r.Augment.Mixes(), "drop_last": r.LastBatch.Drop, "share_last": r.LastBatch.Share,
		"local_steps": r.Local(),
	}
	for _, l := range net.Layers() {
		has[l.Algorithm], has["a table"] = l.Algorithm != "", has["a table"] || l.Sparse
	}
	var visit func(layers nn.Chain)
	visit = func(layers nn.Chain) {
		for _, l := range layers {
			spec := nn.SpecOf(l)
			has[spec.Type] = true
			if pool, ok := l.(nn.MaxPool); ok && pool.Kernel >= 16 {
				has["a wide maxpool"] = true
			}
			for _, inner := range nested(spec) {
				visit(*inner)
			}
		}
	}
	layers, _ := r.Network() // the recipe is checked
	visit(layers)
	maps.DeleteFunc(has, func(_ string, yes bool) bool { return !yes })
	return slices.Collect(maps.Keys(has))
}
