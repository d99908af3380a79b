package query

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// Page is a part of a query's result.
type Page struct {
	Records []*api.JobRecord
	Total   int // jobs that meet the conditions; only the first page has it

	positions []position // of Records, and of the next job if there is one
}

// Page returns up to size records that follow a token, or the first ones if it is empty.
// records are in the order of their numbers. The memory that it takes depends only on size.
func (q *Query) Page(records []*api.JobRecord, statusOf func(*api.JobRecord) *api.JobStatus, token string, size int) (Page, error) {
	if token == "" {
		return q.pageAfter(records, statusOf, nil, size), nil
	}
	var after position
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || json.Unmarshal(b, &after) != nil || len(after.Values) != len(q.order) {
		return Page{}, errors.New("the page token belongs to another query: start again without one")
	}
	return q.pageAfter(q.remaining(records, after), statusOf, &after, size), nil
}

// remaining drops the records of earlier pages, if their numbers tell which those are.
func (q *Query) remaining(records []*api.JobRecord, after position) []*api.JobRecord {
	if len(q.order) > 0 {
		return records
	}
	i, _ := slices.BinarySearchFunc(records, after.Number, func(r *api.JobRecord, n uint64) int { return cmp.Compare(r.Number, n) })
	if q.backward {
		return records[:i]
	}
	return records[i:]
}

func (q *Query) pageAfter(records []*api.JobRecord, statusOf func(*api.JobRecord) *api.JobStatus, after *position, size int) (page Page) {
	walk := slices.All(records)
	if q.backward {
		walk = slices.Backward(records)
	}
	counting := after == nil && len(q.where) > 0
	if after == nil && !counting {
		page.Total = len(records)
	}
	first := shortlist{compare: q.compare, size: size + 1}
	for _, r := range walk {
		p, ok := q.positionOf(subject{r, statusOf})
		if !ok || after != nil && q.compare(p, *after) <= 0 {
			continue
		}
		if first.offer(p); counting {
			page.Total++
		} else if len(q.order) == 0 && len(first.positions) > size {
			break
		}
	}
	first.trim()
	page.positions = first.positions
	for _, p := range page.positions[:min(size, len(page.positions))] {
		page.Records = append(page.Records, p.record)
	}
	return page
}

// TokenAfter returns the token of the page that follows the first n records, "" if no job
// follows. n is at least 1 unless the page is empty.
func (p Page) TokenAfter(n int) string {
	if n >= len(p.positions) {
		return ""
	}
	b, err := json.Marshal(p.positions[n-1])
	if err != nil {
		panic(err) // values are finite
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// shortlist keeps the first of the positions that it is offered, and at most as many others.
type shortlist struct {
	compare   func(a, b position) int
	size      int
	positions []position
	full      bool // the first size positions are sorted
}

func (s *shortlist) offer(p position) {
	if s.full && s.compare(p, s.positions[s.size-1]) > 0 {
		return
	}
	if s.positions = append(s.positions, p); len(s.positions) == 2*s.size {
		s.trim()
	}
}

func (s *shortlist) trim() {
	slices.SortFunc(s.positions, s.compare)
	if len(s.positions) >= s.size {
		s.positions, s.full = s.positions[:s.size], true
	}
}

// Summary returns a sweep's entry in a list, which has only the winner of its trials. r may be nil.
func Summary(r *api.SweepRecord) *api.SweepSummary {
	s := &api.SweepSummary{Record: proto.CloneOf(r), Trials: uint32(len(r.GetTrials()))}
	for i, t := range r.GetTrials() {
		if t.Outcome.Ended() {
			s.EndedTrials++
		}
		if i+1 == int(r.Winner) {
			s.Winner = t
		}
	}
	if r != nil {
		s.Record.Trials = nil
	}
	return s
}
