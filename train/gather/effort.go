package gather

import (
	"context"
	"fmt"
	"strings"

	"convoy/data/symmetry"
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/transform"
	"convoy/job"
)

// testSymmetry tells a job with an effort whether its images may be mirrored.
func (p *preparation) testSymmetry(ctx context.Context) error {
	f := &p.File
	switch {
	case f.Effort == 0:
		return nil
	case f.Gives("augment.flip"), f.Gives(transform.Key):
		p.symmetry.Symmetric = f.Augment.Mirrors()
	case p.continuesUnmirrored():
	default:
		var err error
		if p.symmetry, err = symmetry.Test(ctx, p.Set); err != nil {
			return fmt.Errorf("test whether the images may be mirrored: %w", err)
		}
	}
	f.Learn(func(facts *jobfacts.Facts) { facts.Symmetric = p.symmetry.Symmetric })
	return nil
}

// continuesUnmirrored reports whether the job starts from a run that did not mirror its images.
func (p *preparation) continuesUnmirrored() bool {
	if p.weights == nil || p.weights.source == nil {
		return false
	}
	r, isRun := p.weights.source.Recipe()
	return isRun && !r.Augment.Mirrors()
}

// explainEffort names the main choices of an effort.
func (p *preparation) explainEffort(context.Context) error {
	f := p.File
	if f.Effort == 0 {
		return nil
	}
	what := text.NumberOf(f.Epochs, "epoch")
	if f.Origin("model.layers") == job.OriginEffort {
		height, width := f.Input.Size(p.Recipe.Data)
		what += fmt.Sprintf(" of a fast network on %d×%d pixels", height, width)
	}
	parts := []string{fmt.Sprintf("effort %d: %s", f.Effort, what)}
	switch v := p.symmetry; {
	case f.Gives("augment.flip"), f.Gives(transform.Key):
	case p.continuesUnmirrored():
		parts = append(parts, "images are not mirrored, as in the training of the weights")
	case v.Symmetric:
		parts = append(parts, "images are also mirrored (if left and right matter, add `--set augment.flip=false`)")
	case v.Class < 0:
		parts = append(parts, "images are not mirrored, because they are too few to tell whether left and right matter")
	default:
		parts = append(parts, fmt.Sprintf("images are not mirrored, because left and right differ in %s %q", p.Set.Manifest.Kind().Noun(1), p.Set.Manifest.NamesOfClasses()[v.Class]))
	}
	p.tell(notice.Notef("effort", "%s", strings.Join(parts, "; ")))
	return nil
}
