package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"

	"convoy/client"
	"convoy/internal/system/budget"
	"convoy/keys"
)

// A visit collects the data of one response or update.
type visit struct {
	Visitor Visitor
	Path    string // a key of views
	Query   url.Values
	Static  bool  // the page opens no stream
	Pending bool  // some data is missing or outdated
	Problem error // the first one

	streamed bool // the visit makes an update of an open page

	page *Page           // nil in a report
	ctx  context.Context // ends when the visit stops waiting for data
}

// A view is what a visit shows.
type view struct {
	title string
	data  any
	parts []string // names of templates, each of which gets data
}

func (p *Page) newVisit(ctx context.Context, path string, query url.Values) *visit {
	return &visit{Visitor: VisitorOf(ctx), Path: path, Query: query, page: p, ctx: ctx}
}

func (v *visit) collect() view {
	if collect := views[v.Path]; collect != nil {
		return collect(v)
	}
	v.Static = true
	return v.failed(refusal(codes.NotFound, "there is no page %.40q", v.Path))
}

func refusal(code codes.Code, format string, args ...any) error {
	return &client.Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// note takes the error of a memo, which may be nil.
func (v *visit) note(err error) {
	if pending, is := errors.AsType[pendingError](err); is {
		v.Pending, err = true, pending.last
	}
	if v.Problem == nil && !errors.Is(err, errResting) {
		v.Problem = err
	}
}

// blank is the view of a visit that lacks its main data.
func (v *visit) blank() view { return view{data: v, parts: []string{"blank"}} }

func (v *visit) failed(err error) view {
	v.note(err)
	return v.blank()
}

func (v *visit) respond(w http.ResponseWriter, shown view) {
	content, err := v.document(shown)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(httpStatus(v.Problem))
	_, _ = w.Write(content) // the browser may have left
}

func httpStatus(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if errors.Is(err, budget.ErrFull) {
		return http.StatusTooManyRequests
	}
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return cmp.Or(map[codes.Code]int{
			codes.InvalidArgument:  http.StatusBadRequest,
			codes.NotFound:         http.StatusNotFound,
			codes.PermissionDenied: http.StatusForbidden,
		}[refused.Code], http.StatusConflict)
	}
	return http.StatusBadGateway
}

// number returns a number of the query, or otherwise if it is missing or wrong.
func (v *visit) number(key string, otherwise, most int) int {
	given := v.Query.Get(key)
	n, err := strconv.Atoi(given)
	if err == nil && n >= 0 && n <= most {
		return n
	}
	if given != "" {
		v.note(refusal(codes.InvalidArgument, "%s is %.40q: want a whole number from 0 to %d", key, given, most))
	}
	return otherwise
}

// With returns the link to this view with other values. It takes keys and values in turn.
// An empty value removes its key.
func (v *visit) With(pairs ...any) string {
	query := maps.Clone(v.Query)
	for pair := range slices.Chunk(pairs, 2) {
		if query.Set(fmt.Sprint(pair[0]), fmt.Sprint(pair[1])); pair[1] == "" {
			query.Del(fmt.Sprint(pair[0]))
		}
	}
	return "?" + query.Encode()
}

// Served is false in a report.
func (v *visit) Served() bool { return v.page != nil }

// HasCluster is false in a report, and in the web UI for local folders.
func (v *visit) HasCluster() bool { return v.Served() && v.page.cluster != nil }

// Over reports whether the process that trained and served the web UI is ending.
func (v *visit) Over() bool { return v.Served() && v.page.OpenOnRun && v.page.finished() }

// Reviews reports whether the view has photos that a dialog enlarges.
func (v *visit) Reviews() bool { return v.Path == "mistakes" || v.Path == "suspects" }

// MaySubmit reports whether the visitor may submit jobs.
func (v *visit) MaySubmit() bool { return v.HasCluster() && !v.Visitor.WatchOnly && !v.page.OpenOnRun }

// MaySee reports whether the visitor may see an owner's models and data.
func (v *visit) MaySee(owner string) bool {
	return !v.HasCluster() || v.Visitor.Role == "" || v.Visitor.Role == keys.Admin || v.Visitor.Name == owner
}

// MayChange reports whether the visitor may pause and cancel an owner's jobs.
func (v *visit) MayChange(owner string) bool {
	return v.HasCluster() && !v.Over() && !v.Visitor.WatchOnly && v.MaySee(owner)
}

// Visitor is the person behind a request.
type Visitor struct {
	Name      string
	Role      keys.Role // empty without keys
	WatchOnly bool
	// FindElsewhere returns the base URLs that this page now has at the other coordinators. It may be nil.
	FindElsewhere func() []string
}

// Elsewhere returns the result of FindElsewhere, if there is one.
func (v Visitor) Elsewhere() []string {
	if v.FindElsewhere == nil {
		return nil
	}
	return v.FindElsewhere()
}

type visitorKey struct{}

// WithVisitor returns a context whose requests and calls are made in v's name.
func WithVisitor(ctx context.Context, v Visitor) context.Context {
	return context.WithValue(ctx, visitorKey{}, v)
}

// VisitorOf returns the visitor that WithVisitor put into ctx. Without one, it has no name and may
// do everything.
func VisitorOf(ctx context.Context) Visitor {
	v, _ := ctx.Value(visitorKey{}).(Visitor)
	return v
}
