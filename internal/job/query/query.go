// Package query filters, sorts and pages lists of jobs by their settings and results. The
// leader uses it for a cluster's jobs, and the command line for the folders of runs.
//
// It keeps nothing between pages. A page token has the sort values and the number of the last
// job (keyset pagination), so it stays valid if that job is deleted or another replica leads.
package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

// NewestFirst is the sort key for the reverse order of submission.
const NewestFirst = "-" + submitted

// These are the limits of a query.
const (
	maxTerms     = 32 // conditions and sort keys together
	maxTermBytes = 1000
)

// Query is a checked list of conditions with an order.
type Query struct {
	where    []condition
	order    []sortKey
	backward bool // among equal jobs the newest comes first
}

type sortKey struct {
	Key
	descending bool
}

// Parse reads conditions ("optimizer.lr>=0.05") and sort keys ("-accuracy"). Ages count from
// now, and times without a zone are in that of now.
func Parse(where, sort []string, now time.Time) (*Query, error) {
	if terms := slices.Concat(where, sort); len(terms) > maxTerms || slices.ContainsFunc(terms, func(t string) bool { return len(t) > maxTermBytes }) {
		return nil, fmt.Errorf("the query is too long: give at most %d conditions and sort keys of %d bytes each", maxTerms, maxTermBytes)
	}
	q := &Query{}
	for _, source := range where {
		c, err := parseCondition(source, now)
		if err != nil {
			return nil, fmt.Errorf("condition %.80q: %w", source, err)
		}
		q.where = append(q.where, c)
	}
	decided := false // no two jobs are equal in the order of submission
	for _, source := range sort {
		name, descending := strings.CutPrefix(strings.TrimLeft(source, " +"), "-")
		key, err := Lookup(name)
		if key.Name == "loss" {
			err = errLoss
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("sort by %.80q: %w", source, err)
		case decided:
		case key.Name == submitted:
			q.backward, decided = descending, true
		default:
			q.order = append(q.order, sortKey{key, descending})
		}
	}
	return q, nil
}

// Where returns the conditions for a machine that may be in another time zone.
func (q *Query) Where() []string {
	return lists.Map(q.where, func(c condition) string { return c.portable })
}

// Keys returns the keys that q sorts and filters by.
func (q *Query) Keys() []Key {
	keys := lists.Map(q.order, func(k sortKey) Key { return k.Key })
	return append(keys, lists.Map(q.where, func(c condition) Key { return c.key })...)
}

// Select filters and sorts jobs that are in the order of submission.
func (q *Query) Select(all []*api.JobStatus) []*api.JobStatus {
	records := make([]*api.JobRecord, len(all))
	for i, s := range all {
		records[i] = recordOf(s, uint64(i))
	}
	statusOf := func(r *api.JobRecord) *api.JobStatus { return all[r.Number] }
	return lists.Map(q.pageAfter(records, statusOf, nil, len(all)).Records, statusOf)
}

// position says where a job is in the order of a query.
type position struct {
	Values []value `json:"v,omitempty"`
	Number uint64  `json:"n"`
	record *api.JobRecord
}

// positionOf returns false if the job does not meet the conditions.
func (q *Query) positionOf(j subject) (position, bool) {
	p := position{Number: j.Number, record: j.JobRecord}
	if j.Active || j.AwaitsFolds { // its status is ahead of its record, or includes its folds
		s := j.status()
		j = subject{recordOf(s, j.Number), func(*api.JobRecord) *api.JobStatus { return s }}
	}
	for _, c := range q.where {
		if !c.holds(j) {
			return p, false
		}
	}
	p.Values = lists.Map(q.order, func(k sortKey) value { return k.of(j) })
	return p, true
}

// compare puts missing values last in both directions.
func (q *Query) compare(a, b position) int {
	for i, k := range q.order {
		v, w := a.Values[i], b.Values[i]
		switch c := v.compare(w); {
		case v.missing() && !w.missing():
			return 1
		case w.missing() && !v.missing():
			return -1
		case c != 0 && k.descending:
			return -c
		case c != 0:
			return c
		}
	}
	if q.backward {
		a, b = b, a
	}
	return cmp.Compare(a.Number, b.Number)
}
