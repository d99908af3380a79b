package client

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/text"
)

const (
	mostNamed    = 8   // jobs that an error lists
	mostCompared = 500 // newest jobs among which an error suggests one
)

// Find returns the id of a job. name is the id, a unique prefix of it, or a name that only
// one job has. All calls of a Client that take a job accept such a name.
func (c *Client) Find(ctx context.Context, name string) (string, error) {
	return find(name, func(q Query) ([]*api.JobStatus, int, error) { return c.Search(ctx, q) })
}

func find(name string, search func(Query) ([]*api.JobStatus, int, error)) (string, error) {
	newestFirst := []string{query.NewestFirst}
	var ways []string
	if query.Literal(name) {
		ways = []string{"job=" + name, "name=" + name, "job=" + strings.ToLower(name) + "*"}
	}
	for _, condition := range ways {
		switch fits, total, err := search(Query{Where: []string{condition}, Sort: newestFirst, Limit: mostNamed}); {
		case err != nil:
			return "", err
		case len(fits) == 1:
			return fits[0].GetJob(), nil
		case len(fits) > 1 && fits[0].GetSweep() == name:
			return "", &Error{codes.NotFound, fmt.Sprintf("%s is a sweep: name one of its trials, such as %s, or use `coordinator job sweep`", name, fits[0].GetJob())}
		case len(fits) > 1:
			return "", &Error{codes.NotFound, fmt.Sprintf("%q matches %d jobs: %s: type more of the id", name, total, newest(fits, total))}
		}
	}
	jobs, total, err := search(Query{Sort: newestFirst, Limit: mostCompared})
	if err != nil {
		return "", err
	}
	var words []string
	for _, j := range jobs {
		words = append(words, j.GetJob(), j.GetName())
	}
	switch near := text.ClosestWord(name, words); {
	case near != "":
		return "", &Error{codes.NotFound, fmt.Sprintf("there is no job %q: did you mean %q?", name, near)}
	case total == 0:
		return "", &Error{codes.NotFound, fmt.Sprintf("there is no job %q, and no other: submit one with `coordinator job submit FILE`", name)}
	}
	return "", &Error{codes.NotFound, fmt.Sprintf("there is no job %q: there are %s", name, newest(jobs, total))}
}

// newest names the first of jobs, which are the newest of a total.
func newest(jobs []*api.JobStatus, total int) string {
	list := lists.Map(jobs[:min(len(jobs), mostNamed)], (*api.JobStatus).GetJob)
	more := ""
	if n := total - len(list); n > 0 {
		more = fmt.Sprintf(" and %d older ones", n)
	}
	return strings.Join(list, ", ") + more
}

// ofJob makes a call about a job. It tries name as an id first, so that an id in a script has
// one meaning whatever other jobs there are.
func (c *Client) ofJob(ctx context.Context, name string, do func(id string) error) error {
	err := do(name)
	if !hasCode(err, codes.NotFound) {
		return err
	}
	id, unknown := c.Find(ctx, name)
	switch {
	case hasCode(unknown, codes.NotFound):
		return unknown
	case unknown != nil || id == name: // in the second case it is something else that is not there
		return err
	}
	return do(id)
}
