package prepare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/coding"
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/weights"
)

// A use says what a job is prepared for.
type use int

const (
	toTrain    use = 1 << iota // Opener.Job and Opener.Sweep
	toCheck                    // Opener.Resolve
	forVisitor                 // Opener.ForVisitor; its stages must open no path that the job names
	toRepeat                   // a run's job; readWeights has prepared it from the run's copy of its weights
)

// A stage is one step of a preparation, and says which uses need it.
type stage struct {
	run  func(context.Context) error
	uses use
}

// stages lead from a job file whose model is chosen to a Job, in this order. They gather facts, check them and
// tell the user about them, and leave every choice of a value to the resolver. Every command prepares its jobs
// here, so a feature that has its stage works in all of them.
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
		{p.checkTeacher, toTrain | toCheck},
		{p.checkConverted, toTrain},
		{p.compareWithRun, toTrain},
		{p.checkDroppedClasses, toTrain},
		{p.compareWithPredecessor, toTrain},
		// The resolver asks for the remaining facts. The recipe is then complete.
		{p.offerMirrorTests, toTrain | toCheck | forVisitor},
		{p.validateRisks, toTrain | forVisitor},
		{p.finishResolving, toTrain | toCheck | forVisitor},
		{p.checkExpected, toTrain | toCheck},
		{p.checkSensitivity, toTrain | toCheck},
		{p.findStart, toTrain},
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
	use        use
	typed      job.File           // as the caller has passed it
	resolution resolve.Resolution // Job.File is its last result

	weights *initialWeights // nil if the job has none to load
	teacher *teacherModel   // nil likewise

	mirrorTests mirrorTests
	// show tells the user what is not among the job's own Cautions, because it reaches the result with its set.
	show func(...notice.Notice)
}

// preparation begins to prepare a job. Each caution that a stage tells becomes one of the job's Cautions.
func (c *cache) preparation(f job.File, u use) *preparation {
	own := *c // it shares the maps
	p := &preparation{cache: &own, use: u, typed: f, Job: Job{File: f}, resolution: resolve.NewResolution(f), show: c.tell}
	own.Notify = func(n notice.Notice) {
		p.Cautions = append(p.Cautions, notice.List{n}.Cautions()...).Unique()
		c.tell(n)
	}
	return p
}

// findModel is the stage before all others: it gathers the facts by which a comparison or weights name the job's
// model. A sweep runs it for all trials first.
func (p *preparation) findModel(ctx context.Context) (err error) {
	if p.typed, err = p.forItsData(ctx, p.typed); err != nil {
		return err
	}
	p.File, p.resolution = p.typed, resolve.NewResolution(p.typed)
	if p.File.Model == jobfacts.AutoModel {
		if err := p.chooseModel(ctx); err != nil {
			return err
		}
	}
	switch p.use {
	case toTrain:
		p.weights, err = p.configure(ctx, &p.resolution)
		err = offerNoDownload(p.typed, err)
	case toCheck: // Starting again drops the facts about the weights, because a check does not fit them to the data set.
		var configured job.File
		configured, err = p.Configure(ctx, p.resolution.File)
		p.resolution = resolve.NewResolution(configured)
	}
	p.resolution.InSweep, p.File = p.trials, p.resolution.File
	p.resolution.Facts.Continues = p.origin.continued != ""
	return err
}

// complete runs all stages.
func (p *preparation) complete(ctx context.Context) error { return p.run(ctx, p.stages()) }

// run runs those of some stages that the preparation's use needs.
func (p *preparation) run(ctx context.Context, stages []stage) error {
	for _, s := range stages {
		if s.uses&p.use == 0 {
			continue
		}
		if err := s.run(ctx); err != nil {
			return err
		}
		if p.use != toRepeat {
			p.File, p.Trace, p.Recipe = p.resolution.File, p.resolution.Trace, p.resolution.Recipe
		}
	}
	return nil
}

func (p *preparation) openTeacher(ctx context.Context) (err error) {
	if p.teacher, err = p.teacherOf(ctx, &p.File); p.teacher == nil {
		return err
	}
	p.Teacher = p.teacher.blob
	input, _ := p.teacher.card.Input.Job()
	facts := &p.resolution.Facts
	facts.Teacher = &job.Teacher{From: p.teacher.from, Loaded: p.teacher.loaded}
	facts.TeacherSide = core.SideFor(input)
	return p.resolution.Resolve()
}

// openData is Opener.Data, but opens each set only once.
func (p *preparation) openData(ctx context.Context) error {
	key := splitKey{DataKeyOf(resolve.FillDefaultsBeforeReadingImages(p.File)), p.origin}
	if g := p.weights; g != nil && (g.path != "" || g.model == nil) {
		key.origin.name = p.File.Weights.From
	}
	opened, known := p.data[key]
	if !known {
		var err error
		if opened, err = p.openNewData(ctx, key.origin); err != nil {
			return err
		}
		p.data[key] = opened
	}
	p.tell(opened.cautions...)
	p.Set, p.lineage = opened.set, opened.lineage
	facts := &p.resolution.Facts
	facts.Images, facts.Splits = withDataKeysOf(*opened.images, p.File.Data), withDataKeysOf(*opened.splits, p.File.Data)
	return p.resolution.Resolve()
}

// openNewData opens the job's set, which must not hold out the images that the weights from some origin have seen.
func (p *preparation) openNewData(ctx context.Context, from origin) (openedSet, error) {
	f, g, earlier := p.File, p.weights, len(p.Cautions)
	o := p.likeEarlier(ctx, f, g)
	o.origin, o.values = from, o.values.Or(g.values().Or(p.teacher.values()))
	r := p.resolution
	s, err := o.gatherData(ctx, &r)
	if err != nil {
		return openedSet{}, err
	}
	if f.Data.Layout.Intensity == "" && !f.Recorded() { // so the set has inherited the weights' window
		if err := g.checkWindow(s.set); err != nil {
			return openedSet{}, failure.Usage(errors.Join(err, s.set.Close()))
		}
	}
	set := shared(p.sets, fmt.Sprint(r.Facts.Splits.Data.Manifest, s.set.Leaks, core.AccountOf(s.set)), s.set)
	return openedSet{set, r.Facts.Images, r.Facts.Splits, p.Cautions[earlier:], s.lineage}, nil
}

func (p *preparation) checkTeacher(context.Context) error {
	return p.teacher.check(p.File, p.Set, p.tell)
}

// finishResolving completes the file and the recipe, and fits the weights to the network.
func (p *preparation) finishResolving(context.Context) error {
	r := &p.resolution
	var err error
	if p.loadsWeights() {
		err = p.loadWeights()
	} else {
		r.SetData(p.Set.Manifest)
		if err = r.Resolve(); err == nil && p.use == forVisitor { // before its folds are uploaded
			err = resolve.CheckWeightsLoaded(r.File, r.Recipe)
		}
	}
	return cmp.Or(p.mirrorTests.err, failure.Usage(err))
}

// loadWeights resolves the job with its initial values, and tells of the choices.
func (p *preparation) loadWeights() error {
	var source *weights.Source
	if p.weights != nil {
		source = p.weights.source
	}
	r := &p.resolution
	j, err := weights.Complete(r, p.Set, source)
	p.tellDecisions()
	if err != nil {
		return err
	}
	if len(j.Notices.Named(weights.ChangedWeights)) > 0 && source != nil && !p.typed.Overridden("model.weights") {
		return p.typed.Errorf("model.weights", "the weights have changed since the job file was written: "+
			"use the job file in the run's folder, which has a copy of the earlier ones, or name the new ones with --weights")
	}
	p.tell(slices.Concat(j.Notices, r.PlanNotes())...)
	p.Initial = shared(p.blobs, j.Recipe.Stored().Manifest, j.Initial)
	return nil
}

// tellDecisions tells the notices of the rules that have applied so far. It leaves out those
// that were attached to the data set, and are told with the set's other notes.
func (p *preparation) tellDecisions() {
	p.tell(p.resolution.Trace.Notices().Without(jobfacts.Uncropped, jobfacts.DrawnValidation, jobfacts.ValidationForThresholds)...)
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
	blob, _ := scoring.Start(filepath.Dir(p.File.At("")), start)
	p.Initial = shared(p.blobs, start.Manifest, blob)
	return nil
}

// explain tells the user of the main choices of an effort, and of defaults that may cost accuracy.
func (p *preparation) explain(context.Context) error {
	p.tell(p.resolution.EffortNotes()...)
	if lost := coding.CropLossInJob(p.Recipe, p.Set.AspectRatios); lost != (coding.CropLoss{}) {
		p.tell(notice.Notef(cautions.Cropped, "the centre crop %s", lost).Advise("if their ends matter, add `%s`", coding.CropFlags(p.Recipe.Input)))
	}
	p.tell(p.startNote())
	return nil
}

// startNote says what the job starts from, where the user may expect something else.
func (p *preparation) startNote() notice.Notice {
	switch f := p.File; {
	case p.typed.HasDefaultWeights():
		return notice.Detailf("default_weights", "%s starts from its published weights", f.Model).Advise("`--pretrained=false` trains it from scratch")
	case p.Choice != nil, f.Gives("model.pretrained"), !advice.PhotosFromScratch(f, p.Set.Manifest.ForRecipe()):
		return notice.Notice{}
	}
	command := "coordinator train FOLDER"
	if name := p.Set.Manifest.Name; jobfacts.IsTeachingSet(name) {
		command = "coordinator train " + name + " --model auto"
	}
	return notice.Notef("from_scratch", "the network starts from random weights").
		Advise("on photos, `%s` is usually far more accurate, because it tries pretrained networks too", command)
}

// caution tells of the cautions about the settings and the set. Those with figures wait for the result, unless
// they are so grave that the training may be wasted.
func (p *preparation) caution(context.Context) error {
	p.tell(p.File.Cautions()...)
	p.show(core.CautionsOf(p.Set.Warnings)...)
	p.show(cautions.Foreseen(p.File, p.Recipe, p.Set).OfWeight(notice.Grave)...)
	return nil
}
