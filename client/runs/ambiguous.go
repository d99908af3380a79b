package runs

import (
	"convoy/internal/lists"
	"convoy/internal/text/printable"
)

// AmbiguousData is the kind of caution that repeats a warning about the files of a data set. Unlike
// the other kinds, a result may have several.
const AmbiguousData = "ambiguous_data"

// IsWarning reports whether c repeats a warning about the files of a data set.
func (c Caution) IsWarning() bool { return c.Kind == AmbiguousData }

// Repeats reports whether c says what another caution has said, perhaps with other figures.
func (c Caution) Repeats(other Caution) bool {
	return c.Kind == other.Kind && (!c.IsWarning() || c.Text == other.Text)
}

// Warned returns a caution for each warning. The texts of a job are those that a client has sent.
func Warned(warnings []string) []Caution {
	return lists.Map(warnings, func(text string) Caution { return Caution{Kind: AmbiguousData, Text: printable.Text(text)} })
}
