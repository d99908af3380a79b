package labels

import (
	"convoy/internal/job/reading"
	"convoy/job"
)

// few is the number of examples in a message.
const few = 5

// Ambiguity returns the error for a table with several meanings.
func Ambiguity(question string, choices ...reading.Choice) *reading.Ambiguity {
	return &reading.Ambiguity{Question: question, Choices: choices}
}

// Choice returns a meaning that flags for the table choose.
func Choice(meaning string, add job.Table, assumed bool) reading.Choice {
	return reading.Choice{Meaning: meaning, Add: reading.Reading{Table: add}, Assumed: assumed}
}

func flags(t job.Table) string { return reading.Reading{Table: t}.String() }
