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
	// WithoutFolds lists a cross-validation as one job. Earlier releases ignore it.
	WithoutFolds bool
}

func (q Query) parse() (*query.Query, error) {
	parsed, err := query.Parse(q.Where, q.Sort, time.Now())
	if err != nil {
		return nil, &Error{codes.InvalidArgument, err.Error()}
	}
	return parsed, nil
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
// applies. The leader filters and sorts. If the leader's release cannot search, Search fetches
// all jobs and does so locally.
func (c *Client) Search(ctx context.Context, q Query) (jobs []*api.JobStatus, total int, err error) {
	parsed, err := q.parse()
	if err != nil {
		return nil, 0, err
	}
	request := &api.ListRequest{Paged: true, Query: &api.JobQuery{Where: parsed.Where(), Sort: q.Sort, WithoutFolds: q.WithoutFolds}}
	seen := map[string]bool{} // a running job may move to a later page
	for {
		request.Query.PageSize = uint32(min(max(0, q.Limit-len(jobs)), math.MaxInt32))
		page, err := call(ctx, c, c.timeout, replica.List, request)
		if err != nil {
			return nil, 0, err
		}
		if !page.GetQueried() {
			return c.searchHere(ctx, q, page)
		}
		for _, j := range page.GetJobs() {
			if !seen[j.GetJob()] {
				jobs, seen[j.GetJob()] = append(jobs, j), true
			}
		}
		total = max(total, int(page.GetTotal()), len(jobs))
		switch request.PageToken = page.GetNextPageToken(); {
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
// A leader of a release that cannot search gives only the first page.
func (c *Client) SearchPage(ctx context.Context, q Query, token string) (Page, error) {
	parsed, err := q.parse()
	if err != nil {
		return Page{}, err
	}
	asked := &api.JobQuery{Where: parsed.Where(), Sort: q.Sort, WithoutFolds: q.WithoutFolds, PageSize: uint32(min(max(0, q.Limit), math.MaxInt32))}
	page, err := call(ctx, c, c.timeout, replica.List, &api.ListRequest{Paged: true, Query: asked, PageToken: token})
	if err == nil && !page.GetQueried() {
		jobs, total, err := c.searchHere(ctx, q, page)
		return Page{Jobs: jobs, Total: total}, err
	}
	return Page{page.GetJobs(), int(page.GetTotal()), page.GetNextPageToken()}, err
}

// searchHere continues after a leader has ignored a query and sent the first page of all jobs.
func (c *Client) searchHere(ctx context.Context, q Query, page *api.ListResponse) (jobs []*api.JobStatus, total int, err error) {
	all := page.GetJobs()
	for page.GetMore() && len(page.GetJobs()) > 0 {
		if page, err = call(ctx, c, c.timeout, replica.List, &api.ListRequest{Paged: true, After: all[len(all)-1].GetJob()}); err != nil {
			return nil, 0, err
		}
		all = append(all, page.GetJobs()...)
	}
	return q.Among(all)
}
