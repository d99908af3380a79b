package rules

import (
	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/internal/jobs/reading"
)

// listing is a list of labelled files, with how it was found.
type listing struct {
	decode.List
	testChosen bool           // Options.TestSplit has been obeyed
	tables     []string       // that were read, or tried
	missing    []string       // files that rows name
	deeper     *reading.Doubt // if folders inside the classes may be the real ones

	// These are as in dataset.Set.
	departs    bool
	attributes []dataset.Attribute
	labelsFrom string
	reading    reading.Reading
}
