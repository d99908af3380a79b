package prepare

import (
	"context"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/zoo"
	"convoy/job"
)

// This file has the stages that replace those with paths in Opener.ForVisitor.

// readPinnedWeights opens the job's weights if the file lacks only the values of a model's pinned ones.
func (p *preparation) readPinnedWeights(ctx context.Context) (err error) {
	if p.trialWeights != nil {
		return p.takeTrialWeights()
	}
	named := p.File.Weights
	isPin := func(m zoo.Model) bool { return m.Pretrained != zoo.Pin{} && m.Pretrained.Address() == named.From }
	if named.Loaded != (job.Loaded{}) || !slices.ContainsFunc(zoo.All, isPin) {
		return nil
	}
	g := &initialWeights{}
	if g.model, g.config, err = p.fromHub(ctx, named.From, true); err != nil {
		return err
	}
	if err := p.resolveWithPublished(&p.resolution, g); err != nil {
		return err
	}
	path, err := p.published(ctx, g)
	if err != nil {
		return err
	}
	p.weights = g
	return p.open(ctx, g, path)
}

// divideHeldData gives the visitor's set the splits and the folds that the job asks for.
func (p *preparation) divideHeldData(ctx context.Context) error {
	typed, m := p.File.Data, p.held.Manifest
	if typed.UnlabelledDir != "" && m.Unlabelled == 0 {
		return failure.Usage(p.File.Errorf(unlabelledKey, "the page reads no folders, and %s has no unlabelled images: submit the job with `coordinator job submit`", m.Name))
	}
	if p.File.Teacher.Loaded == (job.LoadedTeacher{}) && m.Unlabelled > 0 {
		p.held = core.Labelled(p.held)
	}
	s, own := &setReader{Opener: p.Opener}, p.resolution
	own.Offer(jobfacts.NeedImages, func(r *resolve.Resolution) (err error) {
		f := r.File
		f.Data = withoutFiles(typed, m)
		r.Facts.Images, err = s.read(ctx, f)
		return err
	})
	if err := own.Resolve(); err != nil {
		return err
	}
	divided, err := s.divideAsAsked(ctx, &own)
	if err != nil {
		return err
	}
	p.Set, p.data[splitKey{}] = s.set, openedSet{set: s.set}

	facts := &p.resolution.Facts
	facts.Splits = s.describe(divided)
	if typed.Name == m.Name { // otherwise its other keys describe the files of another set
		typed.Name, typed.Validation = divided.Data.Name, divided.Data.Validation
		facts.Splits.Source = typed
	}
	if p.File.Weights.Loaded == (job.Loaded{}) { // loaded weights belong to the input as it is
		facts.Images = own.Facts.Images
	}
	return p.resolution.Resolve()
}

// withoutFiles returns the keys of d that do not say where its files are, or how they are read. The keys for
// groups stay if the stored set m must be divided again.
func withoutFiles(d job.Source, m data.Manifest) job.Source {
	own := job.Source{Name: d.Name, Window: d.Window, Folds: d.Folds, Validation: d.Validation, Copies: d.Copies}
	if d.Folds != m.Folds || d.Validation > 0 && d.Validation != m.ForRecipe().ValShare {
		own.Table.GroupColumn, own.Layout.GroupPattern = d.Table.GroupColumn, d.Layout.GroupPattern
	}
	return own
}
