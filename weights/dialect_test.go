package weights

import (
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/models"
	"convoy/nn"
)

// torchvision's MobileNetV3 has other names, a larger epsilon, and a fully connected layer where
// timm has a convolution.
func TestTorchvisionsMobileNetV3(t *testing.T) {
	m, err := models.Lookup("mobilenet-v3-small")
	if err != nil {
		t.Fatal(err)
	}
	net, err := m.Build(2, m.Input, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		gate, norm, hidden string
		dims               []int
		variance           float32
	}{
		{"features.1.block.1.fc1", "features.5.block.3.1", "classifier.0", []int{1024, 576}, 0.00099},
		{"blocks.0.0.se.conv_reduce", "blocks.2.1.bn3", "conv_head", []int{1024, 576, 1, 1}, 0},
	} {
		file := layersIn(checkpoint.Weights{Tensors: []checkpoint.Named{
			checkpoint.NewNamed(c.gate+".weight", []int{8, 16, 1, 1}, make([]float32, 8*16)),
			checkpoint.NewNamed(c.norm+".running_var", []int{40}, make([]float32, 40)),
			checkpoint.NewNamed(c.hidden+".weight", c.dims, make([]float32, 1024*576)),
		}})
		p, err := mappingOf(recipient{net: net, layers: layersOf(net, make([]float32, net.NumParams()))}, part{file: file})
		if err == nil {
			err = p.apply()
		}
		if err != nil || len(p.taken) != len(file) {
			t.Fatalf("%s: %v, or not all layers are taken", c.norm, err)
		}
		for l, from := range p.taken {
			if v := l.tensor("running_var"); v != nil && (l.name != "blocks.2.1.bn3" || v.values[39] != c.variance) {
				t.Errorf("%s gives %s the variance %v, want blocks.2.1.bn3 with %v", from.name, l.name, v.values[39], c.variance)
			}
		}
	}
}

// Transformers names DINOv2's layers in one way in its files and in another in a state_dict, and
// adds a prefix if the network has a classifier.
func TestTransformersDINOv2(t *testing.T) {
	m, err := models.Lookup("dinov2-small")
	if err != nil {
		t.Fatal(err)
	}
	target, _ := sketch(m)
	target.sketched = false // so the mapping lists every layer
	inMemory := strings.NewReplacer("attention.query", "q_proj", "attention.key", "k_proj", "attention.value", "v_proj", "output.dense", "o_proj")
	for prefix, spell := range map[string]func(string) string{"": strings.Clone, "dinov2.": strings.Clone, "module.dinov2.": inMemory.Replace} {
		given := []checkpoint.Unread{{Name: prefix + "embeddings.mask_token", Dims: []int{1, 384}}} // these need no values
		for _, x := range target.net.Tensors() {
			if !strings.HasPrefix(x.Name, "classifier.") {
				x.Name = prefix + spell(x.Name)
			}
			given = append(given, checkpoint.Unread{Name: x.Name, Dims: x.Dims})
		}
		p, err := mappingOf(target, part{file: layersIn(checkpoint.Weights{Unread: given})})
		if err != nil {
			t.Fatal(err)
		}
		if lines := p.lines(p.file); len(lines) > 0 || p.how != matchedByName {
			t.Errorf("prefix %q: matched by %s: %q", prefix, p.how, lines)
		}
	}
}
