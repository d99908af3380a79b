package nn

import (
	"fmt"
	"math"
	"testing"

	"convoy/kernels"
)

// lessonsFor has n lessons, of which every second has a label.
func lessonsFor(n, classes int) *Teaching {
	t := &Teaching{Temperature: 3, Lessons: map[int32]Lesson{}}
	for key := range int32(n) {
		lesson := Lesson{Label: NoLabel, Scores: uniform(classes, uint64(40+key))}
		if key%2 == 0 {
			lesson.Label = key % int32(classes)
		}
		for c := range lesson.Scores {
			lesson.Scores[c] *= 6
		}
		t.Lessons[key] = lesson
	}
	return t
}

func TestTaughtGradients(t *testing.T) {
	for _, c := range []struct {
		loss  Loss
		model Chain
		sets  [][]int32
	}{
		{CrossEntropy{Smoothing: 0.1}, endsInLogits, nil},
		{Discriminative{}, endsInRBF, nil},
		{BinaryCrossEntropy{}, endsInLogits, [][]int32{{}, {0}, {0, 3}, {1, 4}, {2}}},
	} {
		t.Run(fmt.Sprint(c.loss), func(t *testing.T) {
			net, err := Build(c.model, Shape{1, 2, 2}, Options{Loss: c.loss})
			if err != nil {
				t.Fatal(err)
			}
			f := (&distillationState{Teaching: lessonsFor(5, 5), studentLoss: c.loss}).blendWithDistillationLoss(net.computeLoss)
			checkLossGradient(t, func(p *kernels.Pool, classes int, y []float32, keys []int32, _ Targets, losses []float64, gy []float32) kernels.Hits {
				if gy == nil {
					gy = make([]float32, len(y))
				}
				return f(p, classes, y, keys, Targets{Sets: c.sets}, losses, gy)
			})
		})
	}
}

// The numbers are PyTorch's 4·kl_div(log_softmax(y/2), softmax(teacher/2)), and for the first example
// the mean of that and cross_entropy.
func TestTaughtLossIsPyTorchs(t *testing.T) {
	r := runContext{pool: pool(t, 1), sharedTargets: &Targets{}, distillation: distillationState{studentLoss: CrossEntropy{}, Teaching: &Teaching{
		Temperature: 2, Lessons: map[int32]Lesson{7: {2, []float32{2, 0, 1}}, 9: {NoLabel, []float32{-1, 4, 0.5}}},
	}}}
	losses, gy := make([]float64, 2), make([]float32, 6)
	hits := r.computeLoss(withClassWeights(kernels.SoftmaxCrossEntropy), 3, []float32{1, -2, 0.5, 0, 3, -1}, []int32{7, 9}, losses, gy)
	for i, want := range []float64{0.56270926, 0.19106787} {
		if math.Abs(losses[i]-want) > 1e-7 {
			t.Errorf("loss %d is %v, want %v", i, losses[i], want)
		}
	}
	for i, want := range []float64{0.29491179, -0.05983681, -0.23507498, 0.19777998, -0.12028609, -0.07749388} {
		if math.Abs(float64(gy[i])-want) > 1e-7 {
			t.Errorf("gradient %d is %v, want %v", i, gy[i], want)
		}
	}
	if hits.Top1 != 1 {
		t.Errorf("%d correct answers, want only that which equals the teacher's", hits.Top1)
	}
}
