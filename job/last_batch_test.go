package job

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/gradient"
	"convoy/internal/test/property"
)

// An epoch's micro-batches follow each other without a gap, and none is larger than in a full step.
func TestLastBatchLosesNothing(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := Sequence{
			Train: rapid.IntRange(1, 700).Draw(t, "train"), Test: 1, Epochs: 1, Batch: rapid.IntRange(1, 70).Draw(t, "batch"),
			MicroBatches: 1 << rapid.IntRange(0, 4).Draw(t, "levels"), Last: LastBatch{Drop: rapid.Bool().Draw(t, "drop"), Share: rapid.Bool().Draw(t, "share")},
		}
		next, want := 0, s.Train
		for step := range s.TrainingPerEpoch() {
			first := next
			for m := range s.MicroBatches {
				low, high := s.Positions(step, m)
				if low != next || high < low || high-low > (s.Batch+s.MicroBatches-1)/s.MicroBatches {
					t.Fatalf("micro-batch %d of step %d has [%d, %d) after %d", m, step, low, high, next)
				}
				next = high
			}
			if n := s.At(step).Examples; n != next-first || n < 1 || n > s.Batch || s.First(step) != first {
				t.Fatalf("step %d counts %d examples from %d, and has [%d, %d)", step, n, s.First(step), first, next)
			}
		}
		if s.Last.Drop && s.Train >= s.Batch {
			want = s.Train / s.Batch * s.Batch
		}
		if next != want || s.Trained() != want {
			t.Fatalf("an epoch has %d examples and counts %d, want %d", next, s.Trained(), want)
		}
	})
}

func TestSharedSteps(t *testing.T) {
	s := Sequence{Train: 9*64 + 1, Test: 1, Epochs: 1, Batch: 64, MicroBatches: 8, Last: LastBatch{Share: true}}
	var sizes []int
	for step := range s.TrainingPerEpoch() {
		sizes = append(sizes, s.At(step).Examples)
	}
	if want := []int{64, 64, 56, 56, 56, 56, 56, 56, 56, 57}; !slices.Equal(sizes, want) {
		t.Errorf("steps of %v examples, want %v", sizes, want)
	}
	if got, want := s.Cuts(nil, 2, 0, 8), []int{0, 0, 8, 16, 24, 32, 40, 48, 56}; !slices.Equal(got, want) {
		t.Errorf("cuts %v, want %v", got, want)
	}
}

// A new job gets the remedy. One that must keep its digest gets the warning. Both stay as they are
// when the written file is read again.
func TestLastBatchIsProtectedOrReported(t *testing.T) {
	const base = "model: resnet20\ndata: digits\nbatch: 64\nmicro_batches: 8\n"
	parse := func(text string) File {
		f, err := Parse([]byte(text), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	for _, c := range []struct {
		text          string
		train         int
		frozen        bool
		share, warned bool
	}{
		{text: base, train: 336, share: true},
		{text: base, train: 321, share: true},
		{text: base, train: 20, share: true},
		{text: base, train: 320},
		{text: base, train: 352},
		{text: base, train: 336, frozen: true},
		{text: strings.Replace(base, "micro_batches: 8", "micro_batches: 2", 1), train: 336},
		{text: base + "drop_last: true", train: 336},
		{text: base + "stages: [{statistics: given}]", train: 336},
		{text: base + "stages: [{epochs: 1, statistics: given}, {statistics: batch}]", train: 336, share: true},
		{text: base + "share_last: false", train: 336, warned: true},
		{text: string(parse(base).YAML()), train: 336, warned: true},
	} {
		d := Data{Train: c.train, Test: 1}
		layout := []gradient.Tensor{{Name: "bn.running_mean", Role: gradient.Statistic, Momentum: 0.1, Frozen: c.frozen}, {Name: "fc.weight", Dims: []int{2, 2}}}
		f := parse(c.text)
		for range 2 {
			f = withFacts(f, Facts{Data: &d, Network: &BuiltNetwork{Layout: layout}})
			r := f.Recipe(d)
			if warning := strings.Join(r.Cautions(layout).Lines(), "; "); r.LastBatch.Share != c.share || strings.Contains(warning, "share_last") != c.warned {
				t.Errorf("%d examples, %q: %+v, warning %q", c.train, c.text, r.LastBatch, warning)
			}
			f = parse(string(f.YAML()))
		}
	}
}
