package gradient

import (
	"fmt"
	"strings"
	"testing"
)

func smallResNet() (layout []Tensor) {
	for layer := range strings.FieldsSeq("conv1 bn1 layer1.0.conv1 layer1.0.bn1 layer1.0.conv2 layer1.0.bn2 layer10.0.conv1 fc") {
		layout = append(layout, Tensor{Name: layer + ".weight", Dims: []int{2, 2}})
		if strings.Contains(layer, "bn") {
			layout[len(layout)-1].Dims = []int{2}
		}
	}
	return layout
}

func TestFreezeMatches(t *testing.T) {
	for name, want := range map[string]string{
		"bn1":      "[bn1]",
		"bn*":      "[bn1 layer1.0.bn1 layer1.0.bn2]",
		"*.bn?":    "[layer1.0.bn1 layer1.0.bn2]",
		"layer1":   "[layer1.0.conv1 layer1.0.bn1 layer1.0.conv2 layer1.0.bn2]",
		"layer1.*": "[layer1.0.conv1 layer1.0.bn1 layer1.0.conv2 layer1.0.bn2]",
		"layer??":  "[layer10.0.conv1]",
		"backbone": "[conv1 bn1 layer1.0.conv1 layer1.0.bn1 layer1.0.conv2 layer1.0.bn2 layer10.0.conv1]",
		"..layer1": "[conv1 bn1 layer1.0.conv1 layer1.0.bn1 layer1.0.conv2 layer1.0.bn2]",
		"..":       "no layer with parameters has this name",
		"onv*":     "no layer with parameters matches this pattern",
		"[*":       "no layer with parameters matches this pattern",
		"conv2":    "no layer with parameters has this name",
		"*":        "all layers are frozen",
	} {
		layout, err := Freeze(smallResNet(), name)
		var frozen []string
		for _, t := range layout {
			if t.Frozen {
				frozen = append(frozen, t.Layer())
			}
		}
		if got := fmt.Sprint(frozen, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestByDepth(t *testing.T) {
	whole, single := smallResNet(), smallResNet()[6:]
	ByDepth(whole, 0.01, 0.1)
	ByDepth(single, 0.01, 0.1)
	var got []float32
	for _, t := range append(whole, single...) {
		got = append(got, t.LRFactor)
	}
	// 10^(−5/3) and 10^(−4/3)
	if want := "[0.01 0.01 0.021544347 0.021544347 0.046415888 0.046415888 0.1 0 0.1 0]"; fmt.Sprint(got) != want {
		t.Errorf("factors %v, want %s", got, want)
	}
}
