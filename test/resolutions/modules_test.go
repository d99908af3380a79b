//go:build long

package resolutions

import (
	"encoding/json"
	"fmt"

	"convoy/internal/jobfacts"
	"convoy/job"
	"convoy/nn"
)

// moduleDir is the folder of the current seed's converted PyTorch module.
const moduleDir = "module"

// moduleBodies has the layers of modules, without their head.
var moduleBodies = []string{
	`{"type": "conv", "name": "stem", "out": 4, "kernel": 3}, {"type": "relu"}, {"type": "gap"}`,
	`{"type": "conv", "name": "stem", "out": 80, "kernel": 3, "stride": 4}, {"type": "relu"}, {"type": "conv", "name": "wide", "out": 4, "kernel": 3}, {"type": "gap"}`,
	`{"type": "conv", "name": "stem", "out": 4, "kernel": 3}, {"type": "batchnorm", "name": "norm"}, {"type": "relu"}, {"type": "gap"}`,
	`{"type": "conv", "name": "stem", "out": 4, "kernel": 3}, {"type": "batchnorm", "name": "norm", "momentum": 0.01}, {"type": "residual", "layers": [` +
		`{"type": "conv", "name": "inner", "out": 4, "kernel": 1}, {"type": "batchnorm", "name": "inner_norm", "momentum": 0.01}]}, {"type": "gap"}`,
}

// drawModule draws the description of a module for the combination's data set.
func (c *combination) drawModule() jobfacts.ModuleConfig {
	s := c.set
	n := jobfacts.ModuleConfig{
		Shape: [3]int{s.channels, 16, 16}, Classes: len(s.classes),
		Pretrained: c.percent(50), Exact: c.percent(35), Ready: c.percent(25), Script: c.percent(25), LogSoftmax: c.percent(5),
	}
	switch {
	case s.isBinary() && c.percent(50):
		n.Classes = 1
	case n.Exact && c.percent(10), !n.Exact && c.percent(40):
		n.Classes = oneOf(c.dice, 1, 7, 7)
	}
	if c.percent(30) {
		n.Shape[0] = oneOf(c.dice, 3, 3, 3, 1)
	}
	body := c.below(len(moduleBodies))
	n.Layers = fmt.Appendf(nil, `[%s, {"type": "linear", "name": "fc", "out": %d}]`, moduleBodies[body], n.Classes)
	if c.percent(25) {
		n.Freeze = []string{"stem"}
		if hasNorm := body >= 2; hasNorm {
			n.Freeze, n.UpdateStatistics = []string{"stem", "norm"}, oneOf(c.dice, nil, []string{"norm"})
		}
	}
	n.Input = append([]string{"input.resize=16"}, oneOf(c.dice,
		[]string{"input.normalize=unit"},
		[]string{"input.fit=squash", "input.normalize=unit"},
		[]string{"input.fit=crop", "input.crop_pct=0.875", "input.normalize=imagenet"},
		[]string{"input.fit=crop", "input.normalize=custom", "input.mean=0.5", "input.std=0.25"},
	)...)
	n.UnknownNormalisation = n.Pretrained && c.percent(15)
	return n
}

// writeModule writes the folder that the Python package would write for a module.
func (c *combination) writeModule(n jobfacts.ModuleConfig) {
	config, err := json.Marshal(struct {
		Version      int    `json:"convoy_module"`
		Architecture string `json:"architecture"`
		jobfacts.ModuleConfig
	}{jobfacts.ModuleVersion, "MyNet", n})
	must(c.t, err)
	f, err := job.ParseOverrides("model.layers=" + string(n.Layers))
	must(c.t, err)
	layers, err := f.Recipe(job.Data{}).Network()
	must(c.t, err)
	gain := oneOf[float32](c.dice, 1, 1, 30) // Large features get lower learning rates.
	c.describe("module with weights times %v: %s", gain, config)
	writeFile(c.t, moduleDir+"/config.json", config)
	writeFile(c.t, moduleDir+"/model.safetensors", c.randomWeights(layers, nn.Shape{C: n.Shape[0], H: n.Shape[1], W: n.Shape[2]}, gain, ""))
}
