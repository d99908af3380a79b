package job

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestEveryKeyIsDescribed(t *testing.T) {
	all := slices.Concat(Keys(), SweepKeys())
	if len(Keys()) != len(keys) {
		t.Errorf("%d of %d keys are described", len(Keys()), len(keys))
	}
	for _, kind := range LayerTypes() {
		meaning, attributes := LayerKeys(kind)
		all = append(append(all, Key{kind, "layer", "none", meaning}), attributes...)
	}
	for _, k := range all {
		if fields := []string{k.Name, k.Type, k.Default, k.Meaning}; slices.Contains(fields, "") || strings.Contains(fmt.Sprint(fields), "\n") {
			t.Errorf("%+v: want one line in each field", k)
		}
	}
}

// A default that the reference gives as a value must be the one that a job gets.
func TestDescribedDefaultsApply(t *testing.T) {
	parse := func(set ...string) (File, error) {
		return Parse([]byte("model: lenet\ndata: digits\noptimizer: {type: adam, lr: 0.1}"), "job.yaml", set...)
	}
	want, err := parse()
	if err != nil {
		t.Fatal(err)
	}
	dependent := []string{"optimizer.type", "optimizer.iterations", "optimizer.block_rows", "wire.unit", "average.every", "early_stop.metric", "outer.lr", "outer.momentum"} // on other keys
	for _, k := range Keys() {
		if k.Default == "none" || strings.Contains(k.Default, " ") || lookup(k.Default) != nil || slices.Contains(dependent, k.Name) {
			continue
		}
		got, err := parse(k.Name + "=" + k.Default)
		if err != nil || got.Recipe(Data{}).Hash() != want.Recipe(Data{}).Hash() || got.Workers != want.Workers || got.Checkpoint != want.Checkpoint {
			t.Errorf("%s=%s is not the default: %v", k.Name, k.Default, err)
		}
	}
}

func TestDescribedLayerDefaults(t *testing.T) {
	for kind, want := range map[string]string{
		"conv":      "out=required kernel=required stride=1 padding=0 groups=1 table=none bias=true dilation=1",
		"avgpool":   "kernel=required stride=kernel padding=0 ceil_mode=false count_include_pad=true",
		"batchnorm": "epsilon=1e-05 momentum=0.1 scale=true",
		"nothing":   "",
	} {
		var got []string
		_, attributes := LayerKeys(kind)
		for _, a := range attributes {
			got = append(got, a.Name+"="+a.Default)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s has %v, want %s", kind, got, want)
		}
	}
}
