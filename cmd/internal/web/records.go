package web

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"convoy/api"
	"convoy/cmd/internal/text"
)

const pageRows = 100

// records is one page of a log or a ledger.
type records struct {
	Title, Job string
	From       uint64
	Headings   []string
	Rows       [][]string
	More       bool
}

func (p *records) Previous() uint64 { return p.From - min(p.From, pageRows) }
func (p *records) Next() uint64     { return p.From + pageRows }

func (p *records) add(cells ...string) {
	if p.More = len(p.Rows) == pageRows; !p.More {
		p.Rows = append(p.Rows, cells)
	}
}

func paged(fill func(context.Context, *records) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		from, err := strconv.ParseUint(r.FormValue("from"), 10, 63)
		if err != nil && r.FormValue("from") != "" {
			respond(w, view{Served: true, Problem: "from: want a whole number, 0 or more"}, http.StatusBadRequest)
			return
		}
		p := &records{Job: r.FormValue("job"), From: from}
		if err := fill(r.Context(), p); err != nil {
			respond(w, view{Served: true, Problem: err.Error()}, http.StatusBadGateway)
			return
		}
		respond(w, view{Served: true, Records: p}, http.StatusOK)
	}
}

func (s *Page) ledger(ctx context.Context, p *records) error {
	p.Title, p.Headings = "Ledger", []string{"Step", "Epoch", "Evaluation", "Loss", "Correct", "Workers", "Chain"}
	for row, err := range s.cluster.Rows(ctx, p.Job, p.From) {
		if err != nil || p.More {
			return err
		}
		p.add(fmt.Sprint(row.Step), fmt.Sprint(row.Epoch), text.Yes(row.Evaluation), fmt.Sprintf("%.4f", row.LossSum/float64(row.Examples)),
			text.Of(row.Correct, row.Examples), strings.Join(row.Workers, " "), text.Short(fmt.Sprintf("%x", row.Chain)))
	}
	return nil
}

func (s *Page) log(ctx context.Context, p *records) error {
	p.Title, p.Headings = "Log", []string{"Time", "Coordinator", "Event"}
	var n uint64
	return s.cluster.Logs(ctx, p.Job, false, func(l *api.LogLine) error {
		if n++; n > p.From {
			p.add(text.Local(l.UnixNanos), l.Replica, l.Text)
		}
		return nil
	})
}
