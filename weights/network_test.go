package weights

import (
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// TestClassifiersOfDINOv2 opens files without a classifier, with Transformers' and with an export's.
func TestClassifiersOfDINOv2(t *testing.T) {
	skip.Long(t)
	f, err := job.ParseOverrides("model=dinov2-small", "model.weights=given", "input.resize=28")
	if err != nil {
		t.Fatal(err)
	}
	m, err := models.Lookup(f.Model)
	if err != nil {
		t.Fatal(err)
	}
	net, err := m.Build(2, m.Input, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	all := tensorsOf(net, make([]float32, net.NumParams()))
	backbone, own := all[:len(all)-4], net.Tensors()[len(all)-4:] // weight, bias, input_mean and input_var
	classifier := func(name string, values ...float32) (tensors []checkpoint.Named) {
		for i, v := range values {
			tensors = append(tensors, checkpoint.NewNamed(strings.Replace(own[i].Name, "classifier", name, 1), own[i].Dims, slices.Repeat([]float32{v}, own[i].Len)))
		}
		return tensors
	}
	for _, c := range []struct {
		head []checkpoint.Named
		want [4]float32
	}{
		{nil, [4]float32{0, 0, 0, 1}},
		{classifier("classifier", 2, 3), [4]float32{2, 3, 0, 1}},
		{append(classifier("classifier.unfolded", 4, 5, 6, 7), classifier("classifier", 2, 3)...), [4]float32{4, 5, 6, 7}},
	} {
		s := Source{Weights: checkpoint.Weights{Tensors: slices.Concat(backbone, c.head)}}
		open := s.Network
		if c.head == nil {
			if _, err := open(f); err == nil || !strings.Contains(err.Error(), "no classifier") {
				t.Errorf("without a classifier, the error is %v", err)
			}
			open = s.Backbone
		}
		n, err := open(f)
		if err != nil || n.Recipe.Input.Normalize != job.NormalizeImageNet {
			t.Fatalf("%v: input %+v, %v", c.want, n.Recipe.Input, err)
		}
		for i, x := range own {
			if got := n.Params[x.Offset]; got != c.want[i] {
				t.Errorf("%s begins with %v, want %v", x.Name, got, c.want[i])
			}
		}
	}
}
