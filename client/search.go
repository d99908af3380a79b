package client

import (
	"context"
	"math"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/job/query"
)

// Query filters and sorts jobs. The zero value is all jobs in the order of submission.
// docs/guides/compare-runs.md has the keys and the syntax.
type Query struct {
	Where []string // conditions that must all hold: "optimizer.lr>=0.05", "tag=baseline"
	Sort  []string // keys; "-accuracy" puts the highest first
	Limit int      // most jobs to return; 0 means all
	// WithoutFolds lists a cross-validation as one job.
	WithoutFolds bool
}

func (q Query) parse() (*query.Query, error) {
	parsed, err := query.Parse(q.Where, q.Sort, time.Now())
	if err != nil {
		return nil, &Error{codes.InvalidArgument, err.Error()}
	}
	return parsed, nil
}

// request returns the request for the query's first page.
func (q Query) request() (*api.ListRequest, error) {
	parsed, err := q.parse()
	if err != nil {
		return nil, err
	}
	return &api.ListRequest{Query: &api.JobQuery{Where: parsed.Where(), Sort: q.Sort, WithoutFolds: q.WithoutFolds}}, nil
}

// Among is Search for jobs that the caller has, in the order of submission.
func (q Query) Among(all []*api.JobStatus) (jobs []*api.JobStatus, total int, err error) {
	parsed, err := q.parse()
	if err != nil {
		return nil, 0, err
	}
	jobs = parsed.Select(all)
	total = len(jobs)
	if q.Limit > 0 {
		jobs = jobs[:min(total, q.Limit)]
	}
	return jobs, total, nil
}

// List returns all jobs in the order in which they were submitted.
func (c *Client) List(ctx context.Context) ([]*api.JobStatus, error) {
	jobs, _, err := c.Search(ctx, Query{})
	return jobs, err
}

// Search returns the jobs that match a query, and the number of matches before its limit
// applies. The leader filters and sorts.
func (c *Client) Search(ctx context.Context, q Query) (jobs []*api.JobStatus, total int, err error) {
	request, err := q.request()
	if err != nil {
		return nil, 0, err
	}
	seen := map[string]bool{} // a running job may move to a later page
	for {
		page, err := c.page(ctx, request, q.Limit-len(jobs))
		if err != nil {
			return nil, 0, err
		}
		for _, j := range page.Jobs {
			if !seen[j.GetJob()] {
				jobs, seen[j.GetJob()] = append(jobs, j), true
			}
		}
		total = max(total, page.Total, len(jobs))
		switch request.PageToken = page.Next; {
		case request.PageToken == "":
			return jobs, len(jobs), nil
		case q.Limit > 0 && len(jobs) >= q.Limit:
			return jobs, total, nil
		}
	}
}

// Page is a part of the jobs that a query chooses.
type Page struct {
	Jobs  []*api.JobStatus
	Total int    // on all pages; only the first page has it
	Next  string // the token of the next page, or empty
}

// SearchPage returns up to q.Limit jobs that follow a token, or the first ones if it is empty.
func (c *Client) SearchPage(ctx context.Context, q Query, token string) (Page, error) {
	request, err := q.request()
	if err != nil {
		return Page{}, err
	}
	request.PageToken = token
	return c.page(ctx, request, q.Limit)
}

// page returns one page with up to size jobs. A size below 1 leaves that to the leader.
func (c *Client) page(ctx context.Context, request *api.ListRequest, size int) (Page, error) {
	request.Query.PageSize = uint32(min(max(0, size), math.MaxInt32))
	page, err := call(ctx, c, c.timeout, replica.List, request)
	if err == nil && !page.GetQueried() {
		return Page{}, errTooOld
	}
	return Page{page.GetJobs(), int(page.GetTotal()), page.GetNextPageToken()}, err
}
