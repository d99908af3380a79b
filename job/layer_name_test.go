package job

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/lists"
	"convoy/nn"
)

func withLayers(layers string) (File, error) {
	return Parse([]byte("data: digits\nmodel: {layers: ["+layers+"]}\n"), "job.yaml")
}

func TestNamesOfLayers(t *testing.T) {
	f, err := withLayers(`{type: linear, name: 1.10, out: 2, bias: false},
		{type: residual, name: "é [x]", layers: [{type: layer_scale}, {type: layer_scale, name: a/b}], shortcut: [{type: layer_scale, name: /skip}]},
		{type: block, layers: [{type: layer_scale, name: "true"}]}`)
	if err == nil {
		f, err = Parse(f.YAML(), "job.yaml")
	}
	if err != nil {
		t.Fatal(err)
	}
	network, _ := networkOf(f.Layers) // Build fails without it
	net, err := nn.Build(network, nn.Shape{C: 2, H: 1, W: 1}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"1.10.weight", "é [x].0.gamma", "é [x].a/b.gamma", "skip.gamma", "2.true.gamma"}
	if got := lists.Map(net.Tensors(), func(t nn.Tensor) string { return t.Name }); !slices.Equal(got, want) {
		t.Errorf("the tensors are %q, want %q", got, want)
	}
	for _, name := range []string{"a..b", `"a,b"`, "a*", "/", "a./b", `"a\n"`, "[a]", strings.Repeat("a", maxLayerName+1)} {
		if _, err := withLayers("{type: relu, name: " + name + "}"); !strings.Contains(fmt.Sprint(err), "conv1") {
			t.Errorf("name %s: %v", name, err)
		}
	}
}

func TestLargeListOfLayers(t *testing.T) {
	if _, err := withLayers(strings.Repeat(`{"type": "conv", "out": 128, "kernel": 3, "padding": 1, "bias": false}, `, maxLayers)); err != nil {
		t.Errorf("%d layers are refused: %v", maxLayers, err)
	}
}
