package core

import (
	"slices"
	"testing"

	"convoy/job"
)

// TestBatches: an epoch has every example once, in the order and with the pixels that a
// job with the same seed sees.
func TestBatches(t *testing.T) {
	digits := Digits()
	p, err := NewPreparation(digits.Manifest, job.Input{Normalize: job.NormalizeUnit}, job.Augment{Shift: 2}, 5)
	if err != nil {
		t.Fatal(err)
	}
	const size, epoch = 7000, 3
	order := NewOrder(digits.Manifest, 0, 5, epoch)
	images, labels := make([]float32, p.Len()), make([]int32, 1)
	seen := 0
	for b := range p.Epoch(digits, epoch, size) {
		last := len(b.Labels) - 1
		if want := min(size, digits.Train.Len()-seen); last+1 != want || b.Cuts[8] != want || b.Step != epoch*9+seen/size {
			t.Errorf("step %d has %d examples with cuts %v behind %d others, want %d", b.Step, last+1, b.Cuts, seen, want)
		}
		b.Ready(last, last+1)
		p.Train(digits.Train, epoch, []int{order.At(seen + last)}, images, labels)
		if b.Labels[last] != labels[0] || !slices.Equal(b.Images[last*p.Len():], images) {
			t.Errorf("example %d of step %d is another than a job's", last, b.Step)
		}
		seen += last + 1
	}
	if seen != digits.Train.Len() {
		t.Errorf("%d examples in an epoch, want %d", seen, digits.Train.Len())
	}
	for b := range p.Tests(digits, 10) {
		b.Ready(0, 10)
		p.Evaluate(digits.Test, []int{9}, images, labels)
		if b.Labels[9] != labels[0] || !slices.Equal(b.Images[9*p.Len():], images) {
			t.Error("the tenth test example is another one")
		}
		break
	}
}
