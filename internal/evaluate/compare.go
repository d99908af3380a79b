package evaluate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// A Contender is one of the two models of a Comparison. Its Images are the compared ones, in the network's form.
type Contender struct {
	Model
	Role   string      // "old" or "new"
	Scores *api.Scores // of a regression model

	seen    seenImages // the zero value for the images that a run has held out
	answers scoring.Answers
	known   map[scoring.Position][]float32 // scores that the network need not or must not compute; may be nil
	folds   *foldAnswers                   // nil unless they answer for the images that have trained the network
}

// A Comparison says whether a new model is better than an old one. For regression models, the gained and lost
// images are those whose error has shrunk or grown.
type Comparison struct {
	Changes
	Errors       *ErrorChanges // nil unless both are regression models
	Older, Newer *Contender
	Cautions     []cautions.Caution

	images comparedImages
	opened []*data.Set
}

// Compare scores two models on the same images of a data set, and leaves out those that either has seen. If from
// names no set, it means the new run's folder if either run has folds or the two differ in corrections, and
// otherwise the runs' own test images. The caller must close the result.
func (e Evaluator) Compare(ctx context.Context, older, newer Model, from job.Source) (_ *Comparison, err error) {
	if err := comparableKinds(older, newer); err != nil {
		return nil, err
	}
	opener, named := e.Opener.LikeBoth(ctx, older.Run, newer.Run), from.Name != "" || from.Dir != ""
	if !named {
		hasFolds := older.Network.Recipe.CrossValidates() || newer.Network.Recipe.CrossValidates()
		if from.Dir = opener.Folder(); from.Dir == "" || !NeedFolder(hasFolds, older.inItsRun().status(ctx), newer.inItsRun().status(ctx)) {
			return e.CompareRuns(ctx, older, newer)
		}
	}
	sets, err := opener.ScoredBy(older.Network, newer.Network).ForBoth(ctx, from, [2]job.Recipe{older.Network.Recipe, newer.Network.Recipe})
	if err != nil {
		return nil, err
	}
	older.Images, newer.Images = sets[0], sets[1]
	r := newComparison(older, newer)
	r.opened = sets[:]
	e.explainSets(older.Images, newer.Images)
	if r.images, err = e.chooseImages(ctx, r.Older, r.Newer, !named); err == nil {
		err = e.test(ctx, r)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func newComparison(older, newer Model) *Comparison {
	return &Comparison{Older: &Contender{Model: older, Role: "old"}, Newer: &Contender{Model: newer, Role: "new"}}
}

// Close releases the images.
func (r *Comparison) Close() error { return errors.Join(lists.Map(r.opened, (*data.Set).Close)...) }

// comparableKinds returns an error unless both networks predict classes, or both the same numeric targets.
func comparableKinds(older, newer Model) error {
	a, b := slices.Sorted(slices.Values(older.Network.TargetNames())), slices.Sorted(slices.Values(newer.Network.TargetNames()))
	if slices.Equal(a, b) {
		return nil
	}
	words := func(targets []string) string {
		return cmp.Or(text.If(len(targets) > 0, "the values of "+quotedList(targets)), "classes")
	}
	return failure.Usagef("%s predicts %s, but %s predicts %s: name two models with the same targets, or evaluate each with `coordinator model eval`",
		platform.Quote(older.Name), words(a), platform.Quote(newer.Name), words(b))
}

// explainSets tells what was found when the images were read for each model.
func (e Evaluator) explainSets(older, newer *data.Set) {
	for _, w := range newer.Warnings {
		e.tell(notice.Cautionf("set_warning", "%s", w))
	}
	ofOld, ofNew := setNotes(older), setNotes(newer)
	for _, n := range ofOld {
		if !slices.Contains(ofNew, n) {
			e.note(n.Name, "old model: %s", n)
		}
	}
	for _, n := range ofNew {
		e.note(n.Name, "%s%s", text.If(!slices.Contains(ofOld, n), "new model: "), n)
	}
}

// test scores both models on the chosen images, and draws the conclusions.
func (e Evaluator) test(ctx context.Context, r *Comparison) (err error) {
	if r.Newer.Network.Kind().Has(target.Classes) {
		err = e.testClasses(ctx, r)
	} else {
		err = e.testErrors(ctx, r)
	}
	if err == nil {
		r.Cautions = r.qualify(ctx)
	}
	return err
}

func (e Evaluator) testClasses(ctx context.Context, r *Comparison) error {
	for _, m := range r.Both() {
		if err := e.answer(ctx, m, r.images.positions); err != nil {
			return fmt.Errorf("%s: %w", platform.Quote(m.Name), err)
		}
	}
	older, newer := r.Older, r.Newer
	r.Changes = compareAnswers(r.Data(), older.answers, newer.answers, r.images.units, r.positiveClass())
	known := func(s ClassChanges) bool {
		return s.Examples > 0 && (older.answers.Knows(s.Class) || newer.answers.Knows(s.Class))
	}
	if !slices.ContainsFunc(r.ByClass, known) && r.Old+r.New == 0 {
		return failure.Usagef("neither model knows a class of these images. They have %s, and the new model has %s: give the classes the models' names",
			quotedList(lists.Map(r.Classes(), r.ClassName)), quotedList(newer.Network.ClassNames()))
	}
	return nil
}

// positiveClass returns the class of the data set that is the positive one of the new model, or else of the old one.
// It returns -1 if there is none.
func (r *Comparison) positiveClass() int {
	for _, m := range []*Contender{r.Newer, r.Older} {
		if own := m.Network.Positive(); own != nil {
			if class := m.answers.InSet(*own); class >= 0 {
				return class
			}
		}
	}
	return -1
}

// answer classifies some images of a contender's set.
func (e Evaluator) answer(ctx context.Context, m *Contender, images []scoring.Position) error {
	t := m.Network
	if err := t.SetData(m.Images); err != nil {
		return failure.Usage(err)
	}
	thresholds, err := e.FindThresholds(ctx, m.Model)
	if err != nil {
		return err
	}
	if m.folds != nil {
		DropFoldThresholds(t)
	}
	meter := e.start("evaluating the "+m.Role+" model", "examples")
	m.answers, err = t.Answer(ctx, e.Pool, m.Images, scoring.EvalOptions{Only: images, AtOnce: e.AtOnce, HeldOut: m.known, Progress: meter.Count})
	meter.Close()
	for _, n := range append(m.answers.Notes, thresholds, notice.Notef("threshold", "%s", text.If(t.Rule() != "", "it answers "+t.Rule()))) {
		if n.Text != "" {
			e.note(n.Name, "%s model: %s", m.Role, n)
		}
	}
	return err
}

func (e Evaluator) testErrors(ctx context.Context, r *Comparison) error {
	var targets [2][]scoring.TargetScore
	for i, m := range r.Both() {
		meter := e.start("evaluating the "+m.Role+" model", "examples")
		scored, err := m.Network.Evaluate(ctx, e.Pool, m.Images, scoring.EvalOptions{Split: r.images.split, Only: r.images.positions, AtOnce: e.AtOnce, HeldOut: m.known, Progress: meter.Count})
		meter.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", platform.Quote(m.Name), err)
		}
		targets[i], m.Scores, m.answers.Result = scored.Targets(m.Network.ClassNames()), scored.Figures(), scored.Result
	}
	r.Errors = new(compareErrors(targets[0], targets[1], r.images.units))
	r.Changes = r.Errors.Overall()
	return nil
}

// Both returns the old contender and the new one.
func (r *Comparison) Both() []*Contender { return []*Contender{r.Older, r.Newer} }

// Data describes the set of the compared images, with its corrected labels.
func (r *Comparison) Data() data.Manifest { return core.AmendedManifest(r.Newer.Images) }

// Classes returns those of the data set that have examples, or false positives.
func (r *Comparison) Classes() []ClassChanges {
	return lists.Where(r.ByClass, func(s ClassChanges) bool { return s.Examples+s.OldFalse+s.NewFalse > 0 })
}

// ClassName returns the name of one of the Classes.
func (r *Comparison) ClassName(s ClassChanges) string { return r.images.classNames[s.Class] }

// Changed returns the indices of the images that were gained, or of those that were lost.
func (r *Comparison) Changed(gained bool) (list []int) {
	for i, answer := range r.Newer.answers.List {
		if answer.Right == gained && r.Older.answers.List[i].Right != gained {
			list = append(list, i)
		}
	}
	return list
}

// Example returns the position and the file of compared image i.
func (r *Comparison) Example(i int) scoring.Mistake {
	m := scoring.Mistake{Position: r.images.positions[i]}
	if m.Index < len(r.images.files) {
		m.File = r.images.files[m.Index]
	}
	return m
}

func quotedList(names []string) string {
	return lists.First(lists.Map(names, func(name string) string { return fmt.Sprintf("%.40q", name) }), 5)
}
