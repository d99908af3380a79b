package gather

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"convoy/client/advice"
	"convoy/client/runs"
	"convoy/cluster/resolve"
	"convoy/data/core"
	"convoy/data/symmetry"
	"convoy/inspect"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/job/crop"
	"convoy/weights"
)

// A use says what a job is prepared for.
type use int

const (
	toTrain    use = 1 << iota // Opener.Job and Opener.Sweep
	toCheck                    // Opener.Resolve
	forVisitor                 // Opener.ForVisitor; its stages must open no path that the job names
	toRepeat                   // a run's job whose weights are gone; readWeights has prepared it from the run's copy
)

// A stage is one step of a preparation, and says which uses need it.
type stage struct {
	run  func(context.Context) error
	uses use
}

// stages lead from a job file whose model is chosen to a Job, in this order. Every command prepares
// its jobs here, so a feature that has its stage works in all of them.
func (p *preparation) stages() []stage {
	return []stage{
		{p.tellHandedOver, toTrain},
		// The weights and the teacher come first. They are quick to fail, and they say how images are read,
		// and which of them may be held out.
		{p.readWeights, toTrain},
		{p.readPinnedWeights, forVisitor},
		{p.openTeacher, toTrain | toCheck},
		// The data set, with its splits and its unlabelled images.
		{p.openData, toTrain | toCheck},
		{p.divideHeldData, forVisitor},
		{p.surveyData, toTrain},
		{p.matchClasses, toTrain | toCheck},
		{p.fitConverted, toTrain},
		{p.inheritTraining, toTrain},
		{p.testSymmetry, toTrain | toCheck | forVisitor},
		// The defaults depend on all of that. The recipe is then complete.
		{p.applyDefaults, toTrain | toCheck | forVisitor},
		{p.checkExpected, toTrain | toCheck},
		{p.findStart, toTrain},
		{p.explainEffort, toTrain},
		{p.explain, toTrain},
		{p.caution, toTrain | forVisitor | toRepeat},
		{p.explainConverted, toTrain},
		// A fold's job is made from the complete job.
		{p.addFolds, toTrain | forVisitor | toRepeat},
	}
}

// A preparation is a job on its way through the stages. Each stage fills in a part of Job.
type preparation struct {
	*cache
	Job
	use use

	weights  *initialWeights  // nil if the job has none to load
	teacher  *teacherModel    // nil likewise
	newData  bool             // no other job of the cache has opened its set
	symmetry symmetry.Verdict // only with an effort
	// show tells the user what is not among the job's own Cautions, because it reaches the result with its set.
	show func(...notice.Notice)
}

// preparation begins to prepare a job. Each caution that a stage tells becomes one of the job's Cautions.
func (c *cache) preparation(f job.File, u use) *preparation {
	own := *c // it shares the maps
	p := &preparation{cache: &own, use: u, Job: Job{File: f}, show: c.tell}
	own.Notify = func(n notice.Notice) {
		p.Cautions = append(p.Cautions, notice.List{n}.Cautions()...).Unique()
		c.tell(n)
	}
	return p
}

// chooseModel is the stage before all others. A sweep runs it for all trials first.
func (p *preparation) chooseModel(ctx context.Context) (err error) {
	switch p.use {
	case toTrain:
		p.weights, err = p.configure(ctx, &p.File)
	case toCheck:
		p.File, err = p.Configure(ctx, p.File)
	}
	return err
}

// complete runs the stages.
func (p *preparation) complete(ctx context.Context) error {
	for _, s := range p.stages() {
		if s.uses&p.use == 0 {
			continue
		}
		if err := s.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (p *preparation) openTeacher(ctx context.Context) (err error) {
	p.teacher, err = p.teacherOf(ctx, &p.File)
	p.Teacher = p.teacher.upload()
	return err
}

// openData is Opener.untrainedData, but opens each set only once.
func (p *preparation) openData(ctx context.Context) error {
	f, g := &p.File, p.weights
	key := splitKey{DataKeyOf(*f), p.origin}
	if g != nil && (g.path != "" || g.model == nil) {
		key.origin.name = f.Weights.From
	}
	first, known := p.data[key]
	if p.newData = !known; p.newData {
		o, earlier := p.likeEarlier(ctx, *f, g), len(p.Cautions)
		o.origin, o.values = key.origin, o.values.Or(g.values().Or(p.teacher.values()))
		inherits := f.Data.Layout.Intensity == ""
		set, l, err := o.untrainedData(ctx, f)
		if err != nil {
			return err
		}
		if inherits {
			p.tell(g.unlike(set))
		}
		first = Job{File: *f, Set: shared(p.sets, fmt.Sprint(set.Manifest.Digest(), set.Leaks, core.AccountOf(set)), set), Cautions: p.Cautions[earlier:], lineage: l}
		p.data[key] = first
	}
	p.tell(first.Cautions...)
	adoptData(f, first.File)
	f.ShowWhole(first.Set.Manifest.ForRecipe())
	p.Set, p.lineage = first.Set, first.lineage
	return nil
}

// matchClasses checks the teacher's classes, and gives inherited layers an output for each class.
func (p *preparation) matchClasses(context.Context) error {
	if err := p.teacher.check(p.File, p.Set, p.tell); err != nil {
		return err
	}
	if p.weights != nil {
		p.followRun(&p.File, p.weights, p.Set.Manifest.ForRecipe())
	}
	return nil
}

// applyDefaults completes the file and the recipe, and fits the weights to the network.
func (p *preparation) applyDefaults(context.Context) error {
	if !p.loadsWeights() {
		f, r, err := resolve.Job(p.File, p.Set.Manifest)
		if err == nil && p.use == forVisitor { // before its folds are uploaded
			err = resolve.Loaded(f, r)
		}
		if err == nil {
			p.File, p.Recipe = f, r
		}
		return failure.Usage(err)
	}
	var source *weights.Source
	if p.weights != nil {
		source = p.weights.source
	}
	j, err := weights.Load(p.File, p.Set, source)
	if err != nil {
		return failure.Usage(err)
	}
	told := slices.Concat(j.Notices, resolve.PlanNotes(p.File, p.Set.Manifest))
	if p.trials { // each has other values
		told = told.Reworded(func(text string) string { return changedValues.ReplaceAllString(text, "") })
	}
	p.tell(told...)
	p.File, p.Recipe = j.File, j.Recipe
	p.Initial = shared(p.blobs, j.Recipe.Stored().Manifest, j.Initial)
	return nil
}

// loadsWeights reports whether the job gets new initial values, or keeps those that its file names.
func (p *preparation) loadsWeights() bool {
	namesWeights := p.File.Weights.From != "" || p.File.Weights.Loaded != job.Loaded{}
	return p.use == toTrain || p.use == forVisitor && (p.weights != nil || !namesWeights)
}

// findStart takes the state that a continued job starts from out of the folder of its file. If it is
// not there, the cluster has it, or says that it lacks it.
func (p *preparation) findStart(ctx context.Context) error {
	start := p.File.Schedule.Start
	if start == (job.Start{}) || p.Home != "" { // in its home, the state is stored already
		return nil
	}
	if err := CheckStart(ctx, p.File, p.Set.Manifest); err != nil {
		return err
	}
	blob, _ := inspect.Start(filepath.Dir(p.File.At("")), start)
	p.Initial = shared(p.blobs, start.Manifest, blob)
	return nil
}

// changedValues matches the values in the notes of job.File.SideEffectNotes.
var changedValues = regexp.MustCompile(` \([^()]* → [^()]*\)`)

// explain tells the user of defaults that may cost accuracy.
func (p *preparation) explain(context.Context) error {
	if lost := crop.InJob(p.Recipe, p.Set.AspectRatios); lost != (crop.Loss{}) {
		p.tell(notice.Notef(runs.Cropped, "the centre crop %s", lost).Advise("if their ends matter, add `%s`", crop.Flags(p.Recipe.Input)))
	}
	if advice.PhotosFromScratch(p.File, p.Set.Manifest.ForRecipe()) {
		p.tell(notice.Notef("from_scratch", "the network starts from random weights").
			Advise("on photos, --pretrained is usually far more accurate"))
	}
	return nil
}

// caution tells of the cautions about the settings and the set. Those with figures wait for the result, unless
// they are so grave that the training may be wasted.
func (p *preparation) caution(context.Context) error {
	p.tell(p.File.Cautions()...)
	p.show(core.CautionsOf(p.Set.Warnings)...)
	p.show(runs.Foreseen(p.File, p.Recipe, p.Set).OfWeight(notice.Grave)...)
	return nil
}
