package check

import (
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

func (e *examined) partlyRead() []Finding {
	return lists.Map(e.files.Losses, func(l dataset.Loss) Finding {
		what, remedy, _ := strings.Cut(l.String(), ": ")
		return Finding{
			Kind: PartlyRead, Summary: "in " + text.NumberOf(len(l.Files), "image") + ", " + what, Remedy: remedy,
			Cases: lists.Map(l.Files, func(file string) Case { return Case{Detail: printable.Text(file)} }),
		}
	})
}
