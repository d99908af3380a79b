package job

import (
	"encoding/json"
	"reflect"
	"testing"

	"convoy/nn"
)

// TestList: a network reads back from a recipe with the defaults written out.
func TestList(t *testing.T) {
	network := nn.Chain{nn.Conv{Out: 3, Kernel: 5, Table: nn.Table{"X.X", ".XX"}}, nn.MaxPool{Kernel: 2}, nn.Flatten{}, nn.Dropout{Rate: 0.1}, nn.Linear{Out: 10}}
	r := Recipe{Model: Listed, Layers: List(network)}
	got, err := r.Network()
	if err != nil {
		t.Fatal(err)
	}
	network[0] = nn.Conv{Out: 3, Kernel: 5, Stride: 1, Groups: 1, Table: nn.Table{"X.X", ".XX"}}
	network[1] = nn.MaxPool{Kernel: 2, Stride: 2}
	if !reflect.DeepEqual(got, network) {
		t.Errorf("reads back as %#v, want %#v", got, network)
	}
	for _, l := range []nn.Layer{nn.RBF{Out: 2}, nn.Linear{Out: 2, Init: nn.He}, nn.Named{Name: "C1", Layer: nn.Chain{nn.ReLU{}}}} {
		t.Run(l.String(), func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("a job file cannot have it, and List does not panic")
				}
			}()
			List(nn.Chain{l})
		})
	}
}

// TestLayerKeepsNewAttributes: programs that copy a Layer do not lose the attributes
// that it has no field for.
func TestLayerKeepsNewAttributes(t *testing.T) {
	const text = `{"type":"new","out":3,"layers":[{"type":"relu"}],"slope":0.5}`
	var l Layer
	if err := json.Unmarshal([]byte(text), &l); err != nil {
		t.Fatal(err)
	}
	if got, err := json.Marshal([]Layer{l}); err != nil || l.Out != 3 || string(got) != "["+text+"]" {
		t.Errorf("%s, error %v, want %s", got, err, text)
	}
}
