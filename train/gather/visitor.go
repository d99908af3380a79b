package gather

import (
	"context"
	"slices"

	"convoy/data/core"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/nn/zoo"
)

// This file has the stages that replace those with paths in Opener.ForVisitor.

// readPinnedWeights opens the job's weights if the file lacks only the values of a model's pinned ones.
func (p *preparation) readPinnedWeights(ctx context.Context) (err error) {
	named := p.File.Weights
	isPin := func(m zoo.Model) bool { return m.Pretrained != zoo.Pin{} && m.Pretrained.Address() == named.From }
	if named.Loaded != (job.Loaded{}) || !slices.ContainsFunc(zoo.All, isPin) {
		return nil
	}
	g := &initialWeights{}
	if g.model, g.config, err = p.fromHub(ctx, named.From, true); err != nil {
		return err
	}
	if err := p.adopt(&p.File, g); err != nil {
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
func (p *preparation) divideHeldData(ctx context.Context) (err error) {
	f, m := &p.File, p.held.Manifest
	if f.Data.UnlabelledDir != "" && m.Unlabelled == 0 {
		return failure.Usage(f.Errorf(unlabelledKey, "the page reads no folders, and %s has no unlabelled images: submit the job with `coordinator job submit`", m.Name))
	}
	own := *f
	own.Data = withoutFiles(f.Data)
	if divides := f.Data.Folds != m.Folds || f.Data.Validation > 0 && f.Data.Validation != m.ForRecipe().ValShare; divides {
		own.Data.Table.GroupColumn, own.Data.Layout.GroupPattern = f.Data.Table.GroupColumn, f.Data.Layout.GroupPattern
	}
	if f.Teacher.Loaded == (job.LoadedTeacher{}) && m.Unlabelled > 0 {
		p.held = core.Labelled(p.held)
	}
	if p.Set, err = p.usualData(ctx, &own); err != nil {
		return err
	}
	p.data[splitKey{}] = p.Job
	if f.Data.Name != m.Name { // its other keys describe the files of another set
		f.Data = own.Data
	}
	f.Data.Name, f.Data.Validation = own.Data.Name, own.Data.Validation
	if f.Weights.Loaded == (job.Loaded{}) { // loaded weights belong to the input as it is
		f.Input.Photos = own.Input.Photos
		f.ShowWhole(m.ForRecipe())
	}
	return nil
}

// withoutFiles returns the keys of d that do not say where its files are, or how they are read.
func withoutFiles(d job.Source) job.Source {
	return job.Source{Name: d.Name, Window: d.Window, Folds: d.Folds, Validation: d.Validation, Copies: d.Copies}
}
