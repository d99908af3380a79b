package job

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
