//go:build long

package resolutions

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// A combination is the job of one seed, while it is drawn and prepared.
type combination struct {
	*workspace
	dice
	*report
	quick bool // nothing slow may be drawn

	set dataSet
	// subject has the settings that name the data, the network, the weights and the teacher. tuning has
	// all others. Both have the form KEY=VALUE.
	subject, tuning []string
	// weightsFile is the file that the subject's weights are in, or "".
	weightsFile string
	// dataIsFixed says that the entry point gets a manifest, and cannot divide the set again.
	dataIsFixed bool
}

// A start adds the settings that choose the network and its weights.
type start = option[func(*combination)]

var (
	withoutWeights = []start{{14, (*combination).namedModel}, {10, (*combination).listedLayers}, {9, (*combination).effortNetwork}}
	anyStart       = append(slices.Clone(withoutWeights),
		start{14, (*combination).pinnedWeights}, start{10, (*combination).publishedWeights}, start{6, (*combination).bareWeights},
		start{20, (*combination).convertedModule}, start{17, (*combination).weightsOfRun})
)

// draw draws the data set, one of some starts, perhaps a teacher, and the other settings.
func (c *combination) draw(starts []start) {
	c.drawSet(anySet)
	weighted(c.dice, starts)(c)
	c.subject = append(c.dataSettings(c.set), c.subject...)
	if !c.dataIsFixed && c.percent(12) {
		c.addTeacher()
	}
	c.tuning = append(c.tuning, c.drawSettings(oneOf(c.dice, 0, 0, 1, 1, 1, 2, 2, 3, 4))...)
	if isLarge(c) && c.percent(45) {
		c.tuning = append(c.tuning, c.drawChoice(plans)...)
	}
	if c.weightsFile != "" && c.percent(10) {
		c.tuning = append(c.tuning, fmt.Sprint("effort=", 1+c.below(4)))
	}
}

// drawSet draws a data set that passes a test.
func (c *combination) drawSet(suits func(dataSet) bool) {
	for {
		c.set = weighted(c.dice, dataSets)
		if tooSlow := c.quick && c.set.slow; suits(c.set) && !tooSlow {
			return
		}
	}
}

func (c *combination) name(settings ...string) { c.subject = append(c.subject, settings...) }

// sizeInput gives an input size to nearly all jobs whose data set needs one.
func (c *combination) sizeInput() {
	if c.set.needsResize() && c.percent(98) {
		c.name("input.resize=" + oneOf(c.dice, "16", "24", "24x32"))
		if c.percent(50) {
			c.name("input.fit=" + oneOf(c.dice, "crop", "pad", "squash"))
		}
	}
}

func (c *combination) namedModel() {
	c.name("model.pretrained=false")
	if c.percent(25) { // These networks need larger images.
		c.name("model="+oneOf(c.dice, "resnet18", "vgg11/8", "mobilenet-v2", "lenet5", "resnet18-d2l", "efficientnet-b0"), "input.resize=32")
		return
	}
	c.name("model=" + oneOf(c.dice, "lenet-relu", "lenet-relu", "lenet", "lenet-bn", "lenet-bn", "tiny-resnet", "tiny-probe"))
	c.sizeInput()
}

func (c *combination) listedLayers() {
	outputs := len(c.set.classes)
	if c.set.isBinary() && c.percent(50) {
		outputs = 1
	}
	c.name(fmt.Sprintf("model.layers=[%s, {type: linear, out: %d}]", oneOf(c.dice,
		"{type: flatten}",
		"{type: conv, out: 4, kernel: 3}, {type: relu}, {type: gap}",
		"{type: conv, out: 4, kernel: 3}, {type: batchnorm}, {type: relu}, {type: gap}",
		"{type: whiten, kernel: 2}, {type: conv, out: 4, kernel: 3}, {type: batchnorm}, {type: gap}",
		"{type: gap}, {type: linear, out: 1024}, {type: relu}, {type: linear, out: 1024}",
	), outputs))
	c.sizeInput()
}

func (c *combination) effortNetwork() {
	c.name("model.pretrained=false", fmt.Sprint("effort=", 1+c.below(4)))
}

// publishedModel draws a stand-in, or rarely a real architecture.
func (c *combination) publishedModel() string {
	if !c.quick && c.percent(10) {
		return oneOf(c.dice, "resnet18", "resnet18", "mobilenet-v2", "mobilenet-v3-small", "mobilenet-v3-small", "dinov2-small")
	}
	return oneOf(c.dice, "tiny-resnet", "tiny-resnet", "tiny-mobilenet", "tiny-probe")
}

func (c *combination) pinnedWeights() {
	model := c.publishedModel()
	c.weightsFile = c.cachePinned(model) + "/model.safetensors"
	c.name("model.pretrained=true", "model="+model)
}

// unreadWeights names pinned weights for an entry point that does not open them.
func (c *combination) unreadWeights() {
	c.name("model.pretrained=true", "model="+oneOf(c.dice, "resnet18", "resnet18", "mobilenet-v2", "efficientnet-b0", "dinov2-small", "tiny-probe"))
	c.name("input.resize="+oneOf(c.dice, "56", "112", "224", "448"), "input.fit=crop")
}

func (c *combination) publishedWeights() {
	model, format := c.publishedModel(), oneOf(c.dice, slices.Sorted(maps.Keys(timmInputs))...)
	switch {
	case transformersConfigs[model] != "":
		format = "transformers"
	case standIns[model] == "":
		format = "custom"
	case format == "no-size":
		c.sizeInput()
	}
	dir := c.publishedFolder(model, format)
	c.weightsFile = dir + "/model.safetensors"
	c.name("model.weights=" + oneOf(c.dice, dir, dir, c.weightsFile))
	if c.percent(40) {
		c.name("model=" + oneOf(c.dice, model, model, model, model, "tiny-mobilenet"))
		c.tuning = append(c.tuning, oneOf(c.dice, nil, nil, []string{"optimizer.lr=0.01"})...)
	}
}

func (c *combination) bareWeights() {
	model, partial := oneOf(c.dice, "tiny-resnet", "tiny-mobilenet", "tiny-probe"), c.percent(30)
	c.weightsFile = c.bareFile(model, partial)
	c.name("model.weights=" + oneOf(c.dice, c.weightsFile, c.weightsFile, path.Dir(c.weightsFile)))
	if c.percent(95) {
		c.name("model=" + model)
	}
	if partial && c.percent(90) {
		c.name("model.weights_partial=true")
	}
	c.sizeInput()
}

func (c *combination) convertedModule() {
	c.writeModule(c.drawModule())
	c.weightsFile = moduleDir + "/model.safetensors"
	c.name("model.weights=" + moduleDir)
	if c.percent(25) { // A script has its own optimizer.
		c.tuning = append(c.tuning, "optimizer.lr=0.01", oneOf(c.dice, "optimizer.type=sgd", "optimizer.type=adam", "optimizer.momentum=0.9"))
	}
}

// weightsOfRun may replace the data set, so that most jobs have the task of their run.
func (c *combination) weightsOfRun() {
	r, _ := c.drawRun(anySet)
	trained := dataSetNamed(r.set)
	if c.percent(60) {
		c.drawSet(func(s dataSet) bool { return s.target == trained.target && s.classes[0] == trained.classes[0] })
	}
	dir := c.runFolder(r)
	c.weightsFile = dir + "/model.safetensors"
	c.name("model.weights=" + oneOf(c.dice, dir, dir, c.weightsFile))
	switch {
	case r.model != "" && c.percent(30):
		c.name("model=" + r.model)
	case standIns[r.model] != "" && c.percent(15):
		c.name("model=" + oneOf(c.dice, "tiny-resnet", "tiny-mobilenet"))
		c.sizeInput()
	}
	if !trained.hasPhotos() && !slices.ContainsFunc(c.subject, hasKey("input.resize")) {
		c.sizeInput()
	}
}

// addTeacher adds a teacher if a run has the data set's task.
func (c *combination) addTeacher() {
	r, found := c.drawRun(c.set.hasSameTask)
	if !found || c.set.slow || c.set.hasNumbers() && c.percent(75) { // Regression refuses a teacher.
		return
	}
	c.name("teacher=" + c.runFolder(r) + oneOf(c.dice, "", "", "/model.safetensors"))
	if c.percent(40) {
		c.name("data.unlabelled_dir=" + c.unlabelledImages(c.set))
	}
	if c.percent(25) {
		c.tuning = append(c.tuning, "teacher.temperature=3")
	}
}

// hasKey returns a test for the settings of a key.
func hasKey(key string) func(string) bool {
	return func(setting string) bool { return strings.HasPrefix(setting, key+"=") }
}
