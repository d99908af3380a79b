package web

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/runs"
)

const (
	pageRows = 100
	maxLines = 500 // of a log
)

// pager describes the rows [From, End) of a table. A link is empty if it would lead nowhere.
type pager struct {
	From, End, Total            int
	First, Previous, Next, Last string
}

// Rows returns the rows for people, who count from 1.
func (p pager) Rows() string { return fmt.Sprint(p.From+1, " to ", p.End) }

// pager reads the query's "from", which is a row's number or "last".
func (v *visit) pager(total, size int) pager {
	p := pager{From: total, Total: total}
	if v.Query.Get("from") != "last" {
		p.From = v.number("from", 0, math.MaxInt32)
	}
	if p.From >= total {
		p.From = max(0, total-size)
	}
	if p.From > 0 {
		p.First, p.Previous = v.With("from", ""), v.With("from", max(0, p.From-size))
	}
	if p.End = min(p.From+size, total); p.End < total {
		p.Next, p.Last = v.With("from", p.End), v.With("from", "last")
	}
	return p
}

type ledgerPage struct {
	Pager pager
	Rows  []*api.LedgerRow
}

func (v *visit) ledger() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		j := d.Run.JobStatus
		p := v.pager(int(j.Committed), pageRows)
		d.Ledger.Pager = p
		if p.Total == 0 {
			return
		}
		key := fmt.Sprint(identity(j), " ", v.Query.Get("from"))
		d.Ledger.Rows = ask(v, &v.page.ledgers, key, p.End, func(ctx context.Context) (rows []*api.LedgerRow, _ time.Duration, _ error) {
			for row, err := range v.page.reader.Rows(ctx, j.Job, uint64(p.From)) {
				if rows = append(rows, row); err != nil || len(rows) == p.End-p.From {
					return rows, time.Hour, err
				}
			}
			return rows, often, nil
		})
	}, "ledger")
}

// eventLog has the last events of a job.
type eventLog struct {
	Total int
	lines []*api.LogLine
}

func (l *eventLog) add(line *api.LogLine) error {
	l.Total, l.lines = l.Total+1, keepLast(l.lines, line, maxLines)
	return nil
}

// HasCoordinators reports whether the lines name their coordinators. Those of a local run do not.
func (l *eventLog) HasCoordinators() bool {
	return slices.ContainsFunc(l.lines, func(line *api.LogLine) bool { return line.Replica != "" })
}

// NewestFirst returns the lines so that new ones appear without scrolling.
func (l *eventLog) NewestFirst() []*api.LogLine {
	lines := slices.Clone(l.lines)
	slices.Reverse(lines)
	return lines
}

func (v *visit) log() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		j := d.Run.JobStatus
		d.Log = ask(v, &v.page.logs, identity(j), j.Phase, func(ctx context.Context) (l eventLog, _ time.Duration, err error) {
			err = v.page.reader.Logs(ctx, j.Job, false, runs.Readable(v.page.reader, l.add))
			return l, often + time.Duration(l.Total)*2*time.Millisecond, err // each call reads the whole log
		})
	}, "log")
}
