//go:build long

package resolutions

import (
	"strings"
	"testing"

	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/weights"
)

// rareCases reach the rules that the recorded seeds miss, because several unlikely draws would have to coincide.
var rareCases = []entryPoint{
	{"an empty input.fit leaves the choice to the images", func(c *combination) {
		c.prepare("photos", "model=lenet-relu", "input.resize=16", "input.fit=")
	}},
	{"folds that train only the head need no jobs", func(c *combination) {
		c.cachePinned("tiny-probe")
		c.prepare("many", "model=tiny-probe", "model.pretrained=true", "input.resize=896", "data.folds=2")
	}},
	{"the weights have trained on the folds", func(c *combination) {
		c.prepare("colour", "model.weights="+c.runFolder(runNamed("augmented")), "data.folds=2")
	}},
	{"the weights have another positive class", func(c *combination) {
		c.prepare("colour-pair", "model.weights="+c.runFolder(runNamed("logit")), logitLayers, "positive=cat")
	}},
	{"an architecture that is not built in", func(c *combination) {
		writeFile(c.t, "unknown/config.json", []byte(`{"architecture": "regnetx_002"}`))
		c.prepare("colour", "model.weights=unknown")
	}},
	{"a file with an effort that was never parsed", func(c *combination) {
		f := job.Default()
		f.Name, f.Data.Name, f.Model, f.Effort = "mine", "colour", "lenet-bn", 2
		c.set = dataSetNamed("colour")
		c.resolveFor(f, c.drawManifest())
	}},
	{"the weights of a sweep's trials choose different models", func(c *combination) {
		folders := c.publishedFolder("tiny-resnet", "crop") + ", " + c.publishedFolder("tiny-probe", "crop")
		source := yamlOf(append(c.dataSettings(dataSetNamed("colour")), "sweep={method: grid, parameters: {model.weights: ["+folders+"]}}"))
		if s, err := job.ParseSweep([]byte(source), "sweep.yaml"); !c.failed(err) {
			c.openSweep(s)
		}
	}},
	{"weights.Load opens the weights itself", func(c *combination) {
		f, set := c.openData(c.flags("colour", "model=tiny-mobilenet", "model.weights="+c.bareFile("tiny-mobilenet", false)))
		defer prepare.Job{Set: set}.Close()
		if j, err := weights.Load(f, set, nil); !c.failed(err) {
			c.notices(j.Notices)
			c.resolved(j.File, j.Recipe)
		}
	}},
	{"a coordinator lacks what the client must load", func(c *combination) {
		c.set = dataSetNamed("colour")
		m, digest := c.drawManifest(), strings.Repeat("1", 64)
		for _, settings := range [][]string{
			{},
			{"model=tiny-resnet"},
			{"model.pretrained=false"},
			{"model=lenet-relu", "teacher=runs/first"},
			{"model.loaded={digest: '" + digest + "', manifest: '" + digest + "'}"},
		} {
			f, recipe, err := resolve.Job(c.flags("colour", settings...), m)
			if !c.failed(err) {
				c.failed(resolve.CheckWeightsLoaded(f, recipe))
			}
		}
	}},
	{"a plan needs fewer machines than it may use", func(c *combination) {
		c.prepare("digits", "model=lenet-bn", "optimizer.type=muon", "plan_for=64")
	}},
}

func TestRareCases(t *testing.T) {
	skip.Under(t, skip.Race|skip.Bochs, whySkipped)
	path := absolute(t, "testdata/rare.txt")
	w := newWorkspace(t)
	var texts []string
	for _, rare := range rareCases {
		c := &combination{workspace: w, dice: newDice(1), report: &report{root: w.root}}
		c.describe("%s", rare.name)
		rare.run(c)
		texts = append(texts, c.text())
	}
	compareTexts(t, path, texts)
}

// flags parses settings for the data set of a name.
func (c *combination) flags(set string, settings ...string) job.File {
	settings = append(c.dataSettings(dataSetNamed(set)), settings...)
	c.describe("flags: %s", strings.Join(settings, "; "))
	f, err := job.ParseOverrides(settings...)
	must(c.t, err)
	return f
}

// prepare reports the result of Opener.Job for some flags.
func (c *combination) prepare(set string, settings ...string) {
	c.finish(c.opener().Job(c.t.Context(), c.flags(set, settings...)))
}
