package job

import (
	"strings"

	"convoy/gradient"
)

// Suited holds the default settings of a model.
//
// Deprecated: use Defaults.
type Suited = Defaults

// SuitedTo returns the default settings of a model on a data set.
//
// Deprecated: use DefaultsFor.
func SuitedTo(model string, d Data) Defaults { return DefaultsFor(model, d) }

// SuitData adapts the settings to a data set.
//
// Deprecated: use ApplyDefaults.
func (f *File) SuitData(d Data) { f.ApplyDefaults(d) }

// Unsuited returns the overrides that would give r the defaults of its model.
//
// Deprecated: use DefaultOverrides.
func (r Recipe) Unsuited() []string { return r.DefaultOverrides() }

// Rounds reports whether sums are rounded to bfloat16 for the wire.
//
// Deprecated: use BFloat16.
func (r Recipe) Rounds() bool { return r.BFloat16() }

// Labels are a job's tags and notes.
//
// Deprecated: use Metadata.
type Labels = Metadata

// SideEffects returns the texts of SideEffectNotes.
//
// Deprecated: use SideEffectNotes.
func (f File) SideEffects(d Data, layout []gradient.Tensor) (notes []string) {
	return f.SideEffectNotes(d, layout).Lines()
}

// Warnings describes settings that are valid but learn badly, or are wasteful with this number of workers.
//
// Deprecated: use Cautions and WorkerWarnings.
func (f File) Warnings(workers int) []string {
	return append(f.Cautions().Lines(), f.WorkerWarnings(workers)...)
}

// LastBatchWarning returns a warning if the last batch harms batch normalisation, else "".
//
// Deprecated: use Cautions.
func (r Recipe) LastBatchWarning(layout []gradient.Tensor) string {
	return strings.Join(r.Cautions(layout).Lines(), "; ")
}
