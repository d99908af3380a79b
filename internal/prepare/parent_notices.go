package prepare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
)

// fromPython begins the names of the notices that the Python package has found in a script.
const fromPython = "python_"

// ReadNotices reads the list in which the Python package hands over its notices.
func ReadNotices(path string) (found notice.List, err error) {
	if err := platform.ReadJSON(path, &found); err != nil {
		return nil, err
	}
	for i, n := range found {
		if !strings.HasPrefix(n.Name, fromPython) || n.Text == "" {
			return nil, fmt.Errorf("notice %d: want a text, and a name that begins with %s", i, fromPython)
		}
	}
	return found.Reworded(printable.Text), nil
}

type noticesKey struct{}

// Telling returns a context in which each job that is prepared gets these notices too. Like those of Expecting,
// they belong to one request.
func Telling(ctx context.Context, found notice.List) context.Context {
	earlier, _ := ctx.Value(noticesKey{}).(notice.List)
	return context.WithValue(ctx, noticesKey{}, slices.Concat(earlier, found))
}

// PythonCautions returns what the Python package has found for a run. A job that continues it no longer has the
// script, so it could not find them again.
func PythonCautions(ctx context.Context, run runs.Run) notice.List {
	s, _ := run.Status(ctx) // a single checkpoint has none
	return lists.Where(cautions.FactsOfJob(s).Warnings, func(n notice.Notice) bool { return strings.HasPrefix(n.Name, fromPython) })
}

func (p *preparation) tellHandedOver(ctx context.Context) error {
	found, _ := ctx.Value(noticesKey{}).(notice.List)
	p.tell(found...)
	return nil
}
