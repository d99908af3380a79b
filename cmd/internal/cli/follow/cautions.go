package follow

import (
	"cmp"

	"convoy/cmd/internal/cli"
	"convoy/internal/evaluate/cautions"
)

// TellCautions prints the cautions of a result whose JSON goes to a file or a program. The result that a parent
// process returns shows them again, so only the grave ones are worth repeating after the briefing.
func TellCautions(b *cli.Briefing, cautions []cautions.Caution) {
	var lines []string
	for _, c := range cautions {
		if repeats := c.IsWarning() && b.Told(c.Kind); !repeats || c.IsGrave() || !cli.HasParent() {
			lines = append(lines, cmp.Or(c.Label(), "caution: ")+c.Text)
		}
	}
	b.Conclude(lines)
}
