package resolutions

import (
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/models"
)

// This file uses job.File as a Go program outside of Convoy may: it sets fields, and calls the released methods.

// A fieldChange sets fields of a file directly, so that the file does not know that they were given.
type fieldChange struct {
	name  string
	apply func(*job.File)
}

var fieldChanges = []fieldChange{
	{"Epochs", func(f *job.File) { f.Epochs = 7 }},
	{"Batch", func(f *job.File) { f.Batch = 48 }},
	{"MicroBatches", func(f *job.File) { f.MicroBatches = 2 }},
	{"Optimizer.LR", func(f *job.File) { f.Optimizer.LR = 0.03 }},
	{"Optimizer.WeightDecay", func(f *job.File) { f.Optimizer.WeightDecay = 0.002 }},
	{"Optimizer.Type to Muon", func(f *job.File) { f.Optimizer.Type = job.OptimizerMuon }},
	{"Optimizer to Adam", func(f *job.File) { f.Optimizer = job.Optimizer{Type: job.OptimizerAdam, LR: 0.002} }},
	{"Schedule.Type", func(f *job.File) { f.Schedule.Type = job.ScheduleCosine }},
	{"Augment.Flip", func(f *job.File) { f.Augment.Flip = true }},
	{"the input's size", func(f *job.File) { f.Input.Height, f.Input.Width = 28, 28 }},
	{"the input's size and fit", func(f *job.File) { f.Input.Height, f.Input.Width, f.Input.Fit = 28, 28, job.FitCrop }},
	{"Input.Normalize", func(f *job.File) { f.Input.Normalize = job.NormalizeUnit }},
	{"Weights.Freeze", func(f *job.File) { f.Weights.Freeze = []string{"backbone"} }},
	{"Stages", func(f *job.File) { f.Stages = nil }},
	{"Effort", func(f *job.File) { f.Effort = 2 }},
	{"Effort beyond its range", func(f *job.File) { f.Effort = 9 }},
	{"PlanFor", func(f *job.File) { f.PlanFor = 8 }},
	{"Checkpoint.Keep", func(f *job.File) { f.Checkpoint.Keep = 4 }},
}

func (c *combination) changeFields(f *job.File) {
	for range 1 + c.below(3) {
		change := oneOf(c.dice, fieldChanges...)
		c.describe("the program sets %s", change.name)
		change.apply(f)
	}
}

// fileByHand puts a file together from job.Default, without parsing anything.
func (c *combination) fileByHand() (job.File, bool) {
	c.drawSet(anySet)
	f := job.Default()
	f.Name, f.Data.Name, f.Model = "mine", c.set.name, oneOf(c.dice, "lenet-relu", "lenet-bn", "resnet18", "tiny-mobilenet", "tiny-probe")
	if !strings.HasPrefix(f.Model, "lenet") {
		f.Pretrained = c.percent(50)
	}
	if !f.Pretrained && c.percent(25) {
		f.Weights.From = "weights.safetensors"
	}
	settings := c.drawSettings(oneOf(c.dice, 0, 0, 1))
	c.describe("job.Default with the model %s, pretrained %t, weights %q, and Set of %q", f.Model, f.Pretrained, f.Weights.From, settings)
	for _, setting := range settings {
		if c.failed(f.Set(setting)) {
			return f, false
		}
	}
	return f, true
}

// A call is one use of a method, with the percentage of the programs that make it.
type call struct {
	name    string
	percent int
	run     func(c *combination, f *job.File, m data.Manifest)
}

// calls are in the order in which Convoy itself makes them.
var calls = []call{
	{"ResolvePretrained", 70, func(_ *combination, f *job.File, _ data.Manifest) { f.ResolvePretrained() }},
	{"AdoptConverted", 20, callAdoptConverted},
	{"Adopt", 30, callAdopt},
	{"Inherit", 30, callInherit},
	{"Choose", 35, callChoose},
	{"QuickenStatistics", 50, func(c *combination, f *job.File, _ data.Manifest) { c.result("quickened: %t", f.QuickenStatistics()) }},
	{"InheritTraining", 70, callInheritTraining},
	{"ShowWhole", 60, func(c *combination, f *job.File, m data.Manifest) {
		c.result("shown whole: %t", f.ShowWhole(m.ForRecipe()))
	}},
	{"ApplyDefaults", 85, func(_ *combination, f *job.File, m data.Manifest) { f.ApplyDefaults(m.ForRecipe()) }},
	{"ProtectLastBatch and SideEffectNotes", 70, callWithLayout},
}

// callMethods makes some of the calls, and sometimes one more out of order.
func callMethods(c *combination) {
	c.dataIsFixed = true
	newFile := func() (job.File, bool) { return c.drawFile(unopenedStarts) }
	if c.percent(30) {
		newFile = c.fileByHand
	}
	f, ok := newFile()
	if !ok {
		return
	}
	if c.percent(45) {
		c.changeFields(&f)
	}
	m := c.drawManifest()
	chosen := slices.DeleteFunc(slices.Clone(calls), func(one call) bool { return !c.percent(one.percent) })
	if c.percent(25) {
		chosen = slices.Insert(chosen, c.below(len(chosen)+1), oneOf(c.dice, calls...))
	}
	for _, one := range chosen {
		c.describe("%s", one.name)
		one.run(c, &f, m)
	}
	c.resolved(f, f.Recipe(m.ForRecipe()))
	if c.percent(50) {
		c.describe("resolve.Job")
		c.resolveFor(f, m)
	}
}

func callAdoptConverted(c *combination, f *job.File, _ data.Manifest) {
	n := c.drawModule()
	c.describe("pretrained %t, exact %t, ready %t, script %t, frozen %q", n.Pretrained, n.Exact, n.Ready, n.Script, n.Freeze)
	f.Weights.From, f.Pretrained = moduleDir, false
	if !c.failed(f.AdoptConverted(n)) {
		c.taken(f.Adopt(job.Listed, n.Input))
	}
}

func callAdopt(c *combination, f *job.File, _ data.Manifest) {
	input := oneOf(c.dice,
		"input.resize=56 input.fit=crop input.crop_pct=0.875 input.filter=bicubic input.normalize=imagenet",
		"input.resize=28 input.fit=squash input.normalize=custom input.mean=0.5 input.std=0.5",
		"input.fit=crop input.filter=bilinear",
		"input.resize=28 input.filter=bilinear")
	c.describe("%s", input)
	c.taken(f.Adopt("resnet18", strings.Fields(input)))
}

func callInherit(c *combination, f *job.File, _ data.Manifest) {
	r, _ := c.drawRun(anySet)
	dir := c.runFolder(r)
	canonical, err := checkpoint.Recipe(dir + "/model.safetensors")
	must(c.t, err)
	recipe, err := job.ParseRecipe(canonical)
	must(c.t, err)
	c.describe("%s", dir)
	f.Weights.From, f.Pretrained = dir, false
	c.taken(f.Inherit(recipe))
}

// taken reports the results of Adopt or Inherit.
func (c *combination) taken(settings []string, err error) {
	if !c.failed(err) {
		c.remark("taken: %q", settings)
	}
}

func callChoose(c *combination, f *job.File, _ data.Manifest) {
	origin := oneOf(c.dice, job.OriginPlan, job.OriginEffort, job.OriginRun, job.OriginWeights, job.OriginData, job.OriginModel, job.OriginDefault)
	setting := oneOf(c.dice, "batch=64", "epochs=9", "optimizer.lr=0.004", "input.normalize=imagenet", "input.resize=56", "augment.flip=true", "augment.shift=1", "checkpoint.keep=5", "schedule.type=cosine")
	c.describe("%s from %s", setting, origin)
	c.failed(f.Choose(origin, setting))
}

func callInheritTraining(c *combination, f *job.File, m data.Manifest) {
	u := job.Update{SameTask: c.percent(80), SameClasses: c.percent(60), Scripted: c.percent(20), Fits: func(f job.File) bool {
		_, _, err := resolve.Job(f, m)
		return err == nil
	}}
	c.describe("same task %t, same classes %t, scripted %t", u.SameTask, u.SameClasses, u.Scripted)
	if n := f.InheritTraining(u); n.Text != "" {
		c.notice(n)
	}
}

// callWithLayout makes the calls that need the network, if the file is valid so far.
func callWithLayout(c *combination, f *job.File, m data.Manifest) {
	d := m.ForRecipe()
	recipe := f.Recipe(d)
	if err := recipe.Check(); err != nil {
		c.result("no recipe: %v", err)
		return
	}
	net, err := models.ForRecipe(recipe)
	if err != nil {
		c.result("no network: %v", err)
		return
	}
	f.ProtectLastBatch(d, net.Layout())
	c.notices(f.SideEffectNotes(d, net.Layout()))
	c.remark("default overrides: %q", f.Recipe(d).DefaultOverrides())
}
