package inspect

import "convoy/data"

// Manifest describes the data that the network was trained on. It is nil if that was not found.
func (t *Trained) Manifest() *data.Manifest { return t.manifest }

// ClassNamesOf returns a name for each class of a data set.
func ClassNamesOf(m data.Manifest) []string { return classNames(m) }
