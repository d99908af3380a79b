//go:build long

package resolutions

import (
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/job"
	"convoy/train"
	"convoy/weights"
)

// An entryPoint draws a combination, passes it to functions of the product, and reports the result.
type entryPoint struct {
	name string
	run  func(*combination)
}

var entryPoints = []option[entryPoint]{
	{53, entryPoint{"Opener.Job", openerJob}},
	{5, entryPoint{"Opener.Job with the job file of a run", repeatRun}},
	{2, entryPoint{"train.Prepare", trainPrepare}},
	{3, entryPoint{"a sweep", sweep}},
	{3, entryPoint{"Opener.Resolve", openerResolve}},
	{2, entryPoint{"Opener.Configure and Opener.Data", configureAndOpen}},
	{1, entryPoint{"Opener.ForImport", forImport}},
	{3, entryPoint{"Opener.ForVisitor", forVisitor}},
	{2, entryPoint{"Opener.Network", network}},
	{3, entryPoint{"weights.Load", loadWeights}},
	{12, entryPoint{"resolve.Job", coordinatorJob}},
	{11, entryPoint{"resolve.Job with fields that a program has set", changedFile}},
}

func (c *combination) opener() prepare.Opener { return prepare.Opener{Notify: c.notice, Offline: true} }

// drawFile draws a combination with one of some starts, and parses it.
func (c *combination) drawFile(starts []start) (job.File, bool) {
	c.draw(starts)
	return c.parse()
}

// finish reports the result of a preparation, closes the job, and returns whether there was one.
func (c *combination) finish(j prepare.Job, err error) bool {
	defer j.Close()
	if c.failed(err) {
		return false
	}
	c.prepared(j)
	return true
}

// openerJob sometimes passes the resolved file on: to a coordinator, or to a second preparation.
func openerJob(c *combination) {
	f, ok := c.drawFile(anyStart)
	if !ok {
		return
	}
	if c.percent(6) {
		c.changeFields(&f)
	}
	j, err := c.opener().Job(c.t.Context(), f)
	if !c.finish(j, err) {
		return
	}
	c.checkFacts(f, j)
	switch n := c.below(100); {
	case n < 12:
		c.resubmit(j.File, j.Set.Manifest)
	case n < 27 && !c.set.slow:
		c.describe("the resolved job file is prepared again")
		c.repeat(string(j.File.YAML())+oneOf(c.dice, "", "", "record: true\n", "record: false\n"), "again.yaml")
	}
}

// checkFacts checks that the preparation has chosen nothing by itself: one call of the resolver with the
// gathered facts must give the same job.
func (c *combination) checkFacts(typed job.File, j prepare.Job) {
	again, _, err := job.Resolve(typed, j.File.Facts())
	if got, want := string(again.YAML()), string(j.File.YAML()); err != nil || got != want {
		c.t.Errorf("the facts give another job, with the error %v: %s, in\n%s", err, firstDifference(got, want), want)
	}
}

// repeat prepares a complete job file, with or without overrides.
func (c *combination) repeat(source, filename string, overrides ...string) {
	overrides = slices.Concat(overrides, c.drawSettings(oneOf(c.dice, 0, 1, 1, 2)), c.replacements())
	if f, ok := c.parseFile(source, filename, overrides); ok {
		c.finish(c.opener().Job(c.t.Context(), f))
	}
}

func repeatRun(c *combination) {
	r, _ := c.drawRun(anySet)
	c.set = dataSetNamed(r.set)
	dir := c.runFolder(r)
	if continues := r.name == "plain" || r.name == "folded"; continues && c.percent(60) {
		dir = c.continuedFolder(r)
	}
	var overrides []string
	if teacher, found := c.drawRun(c.set.hasSameTask); found && c.percent(25) {
		overrides = append(overrides, "teacher="+c.runFolder(teacher))
	}
	c.repeat(readFile(c.t, dir+"/job.yaml"), dir+"/job.yaml", overrides...)
}

// resubmit does with a resolved file what a coordinator does: it parses the text, and resolves it again.
func (c *combination) resubmit(resolved job.File, m data.Manifest) {
	c.describe("a coordinator resolves the result again")
	if f, ok := c.parseFile(string(resolved.YAML()), "submitted.yaml", nil); ok {
		c.resolveFor(f, m)
	}
}

// resolveFor reports the result of resolve.Job.
func (c *combination) resolveFor(f job.File, m data.Manifest) (job.File, bool) {
	f, recipe, err := resolve.Job(f, m)
	if c.failed(err) {
		return f, false
	}
	c.resolved(f, recipe)
	c.remark("default overrides: %q", recipe.DefaultOverrides())
	return f, true
}

func trainPrepare(c *combination) {
	f, ok := c.drawFile(anyStart)
	if !ok {
		return
	}
	p, err := train.Prepare(c.t.Context(), f, train.Options{Notices: c.notice})
	if c.failed(err) {
		return
	}
	defer p.Close()
	c.resolved(p.File, p.Recipe)
	for i, fold := range p.Submission("", "").Folds {
		c.result("fold %d:\n%s", i+1, fold.File)
	}
}

func sweep(c *combination) {
	c.draw(anyStart)
	source, overrides := c.jobFile()
	parameter := oneOf(c.dice, "optimizer.lr: [0.01, 0.1]", "batch: [16, 32]", "optimizer.type: [adam, muon]", "optimizer.weight_decay: [0, 0.001]", "effort: [1, 2]", "input.resize: [28, 56]")
	c.describe("parameter %s, overrides: %s", parameter, strings.Join(overrides, "; "))
	s, err := job.ParseSweep([]byte(source+"sweep:\n  method: grid\n  parameters:\n    "+parameter+"\n"), "sweep.yaml", overrides...)
	switch {
	case c.failed(err):
	case c.percent(30):
		c.prepareSweep(s)
	default:
		c.openSweep(s)
	}
}

func (c *combination) openSweep(s job.Sweep) {
	opened, err := c.opener().Sweep(c.t.Context(), s)
	if c.failed(err) {
		return
	}
	defer opened.Close()
	c.result("sweep %s by %s", opened.Name, opened.Metric)
	for _, j := range opened.Jobs {
		c.prepared(j)
	}
}

func (c *combination) prepareSweep(s job.Sweep) {
	c.describe("train.PrepareSweep")
	p, err := train.PrepareSweep(c.t.Context(), s, train.Options{Notices: c.notice})
	if c.failed(err) {
		return
	}
	defer p.Close()
	for _, trial := range p.Submission("", "").Sweep.Trials {
		c.file(trial.File)
	}
}

func openerResolve(c *combination) {
	if f, ok := c.drawFile(anyStart); ok {
		c.finish(c.opener().Resolve(c.t.Context(), f))
	}
}

// openData configures a file and opens its data set. The set is nil after an error, which it reports.
func (c *combination) openData(f job.File) (job.File, *data.Set) {
	f, err := c.opener().Configure(c.t.Context(), f)
	if c.failed(err) {
		return f, nil
	}
	c.file(f)
	set, err := c.opener().Data(c.t.Context(), &f)
	if c.failed(err) {
		return f, nil
	}
	return f, set
}

func configureAndOpen(c *combination) {
	f, ok := c.drawFile(anyStart)
	if !ok {
		return
	}
	if f, set := c.openData(f); set != nil {
		c.file(f)
		c.result("manifest %s", set.Manifest.Digest())
		must(c.t, set.Close())
	}
}

func forImport(c *combination) {
	f, ok := c.drawFile([]start{{4, (*combination).pinnedWeights}, {4, (*combination).publishedWeights}, {1, (*combination).weightsOfRun}})
	if !ok {
		return
	}
	given := data.Options{Table: job.Table{TargetColumn: oneOf(c.dice, "", "size")}}
	c.describe("target column %q", given.Table.TargetColumn)
	if o, err := c.opener().ForImport(c.t.Context(), f, given); !c.failed(err) {
		c.result("import at %d×%d, keep aspect %t, crop %v, small photos %t", o.Height, o.Width, o.KeepAspect, o.CropPct, o.SmallPhotos)
		c.result("fitted to %d×%d by %q, crop %v, filter %q", o.FitFor.Height, o.FitFor.Width, o.FitFor.Fit, o.FitFor.CropPct, o.FitFor.Filter)
	}
}

// forVisitor passes the set as a cluster would hold it from an earlier job.
func forVisitor(c *combination) {
	f, ok := c.drawFile(append(slices.Clone(withoutWeights), start{30, (*combination).pinnedWeights}, start{2, (*combination).bareWeights}))
	if !ok {
		return
	}
	earlier, err := job.ParseOverrides(append(c.dataSettings(c.set), "input.resize=32", "input.fit=crop")...)
	must(c.t, err)
	held, err := prepare.Opener{}.Data(c.t.Context(), &earlier)
	must(c.t, err)
	defer prepare.Job{Set: held}.Close()
	c.finish(c.opener().ForVisitor(c.t.Context(), f, held))
}

func network(c *combination) {
	c.drawSet(anySet)
	weighted(c.dice, []start{{3, (*combination).publishedWeights}, {1, (*combination).bareWeights}, {1, (*combination).convertedModule}})(c)
	i := slices.IndexFunc(c.subject, hasKey("model.weights"))
	name := strings.TrimPrefix(c.subject[i], "model.weights=")
	settings := slices.Delete(c.subject, i, i+1)
	settings = append(settings, oneOf(c.dice, nil, nil, []string{"input.resize=28", "input.fit=pad"}, []string{"input.normalize=imagenet"})...)
	c.describe("%s with %s", name, strings.Join(settings, "; "))
	if trained, err := c.opener().Network(c.t.Context(), name, settings...); !c.failed(err) {
		c.result("%s", trained.Recipe.Canonical())
	}
}

// loadWeights passes the weights as a source that the program has opened.
func loadWeights(c *combination) {
	f, ok := c.drawFile(anyStart)
	if !ok {
		return
	}
	f, set := c.openData(f)
	if set == nil {
		return
	}
	defer prepare.Job{Set: set}.Close()
	var source *weights.Source
	if f.Weights.From != "" {
		if c.weightsFile == "" { // The error would quote the operating system.
			c.result("the weights do not exist")
			return
		}
		var err error
		source, err = weights.Open(c.weightsFile)
		must(c.t, err)
		if c.percent(25) {
			c.describe("the program clears Weights.From")
			f.Weights.From = ""
		}
	}
	if j, err := weights.Load(f, set, source); !c.failed(err) {
		c.notices(j.Notices)
		c.resolved(j.File, j.Recipe)
	}
}

// unopenedStarts are those of the entry points that read no files.
var unopenedStarts = append(slices.Clone(withoutWeights), start{16, (*combination).unreadWeights})

// coordinatorJob resolves the file of a client that has chosen no defaults, for a set of any size.
func coordinatorJob(c *combination) {
	c.dataIsFixed = true
	f, ok := c.drawFile(unopenedStarts)
	if !ok {
		return
	}
	m := c.drawManifest()
	if resolved, ok := c.resolveFor(f, m); ok && c.percent(25) {
		c.resubmit(resolved, m)
	}
}
