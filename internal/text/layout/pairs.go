package layout

import (
	"cmp"
	"io"
	"strings"

	"convoy/internal/text/printable"
)

// wholeMark begins a value that must not be wrapped. No path contains it.
const wholeMark = "\x00"

// Whole marks a value of Pairs that users copy, such as a path with spaces.
func Whole(value string) string { return wholeMark + value }

// shortLabel is the widest label, with its gap, that leaves room for a SHA-256.
const shortLabel = Standard - 64

// Pairs prints rows of a label and a value, which is wrapped. An empty value becomes a dash.
func Pairs(w io.Writer, rows [][]string) error {
	_, err := io.WriteString(Raw(w), pairs(rows, Room(w)))
	return err
}

func pairs(rows [][]string, room int) string {
	left := 0
	for _, row := range rows {
		left = max(left, Width(printable.Text(row[0])+gap))
	}
	var b strings.Builder
	for _, row := range rows {
		value, whole := strings.CutPrefix(cmp.Or(row[1], missing), wholeMark)
		value = printable.Text(value)
		label, lines := printable.Text(row[0]), []string{value}
		if !whole {
			lines = Wrap(value, room-left)
		}
		if left > shortLabel && left+Width(lines[0]) > room {
			lines = append([]string{""}, lines...)
		}
		for i, line := range lines {
			indent := left
			if i > 0 && left+Width(line) > room {
				indent = len(gap)
			}
			b.WriteString(strings.TrimRight(padded(label, indent)+line, " ") + "\n")
			label = ""
		}
	}
	return b.String()
}

func padded(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-Width(text)))
}
