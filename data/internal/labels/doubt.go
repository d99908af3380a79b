package labels

import (
	"fmt"

	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// few is the number of examples in a message.
const few = 5

// Doubt returns the error for a table with several meanings.
func Doubt(question string, choices ...reading.Choice) error {
	return &reading.Doubt{Question: question, Choices: choices}
}

// Choice returns a meaning that flags for the table choose.
func Choice(meaning string, add job.Table, assumed bool) reading.Choice {
	return reading.Choice{Meaning: meaning, Add: reading.Reading{Table: add}, Assumed: assumed}
}

func flags(t job.Table) string { return reading.Reading{Table: t}.String() }

// described counts classes, and names the first.
func described(classes []string) string {
	names := lists.Map(classes, func(name string) string { return fmt.Sprintf("%.30q", name) })
	return fmt.Sprintf("%d class%s: %s", len(names), text.If(len(names) != 1, "es"), lists.First(names, few))
}
