// Package inferhttp serves a model of package infer over HTTP. It is a package of its own because
// importing net/http adds 2 MB to a program.
package inferhttp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"convoy/infer"
	"convoy/internal/data/preprocess"
	"convoy/internal/system/budget"
	"convoy/internal/system/failure"
)

// The defaults of Options.
const (
	DefaultMaxBytes      = 32 << 20
	DefaultMaxWaiting    = 256
	DefaultUploadTimeout = 30 * time.Second
)

// Options are a Handler's settings. The zero value lets everyone in, with the default limits.
// The Model's Options limit pixels and threads.
type Options struct {
	// Name is what /model and the web UI call the model, such as its file.
	Name string

	// MaxBytes limits a request's body. All bodies together may take about a quarter of the memory
	// that the process has free, and at most 512 MiB besides the first 256 KiB of each. If
	// MaxBytes is more than that quarter, New lowers it.
	MaxBytes int64
	// MaxWaiting limits the requests that are uploaded and not yet answered.
	MaxWaiting int
	// UploadTimeout limits the time for reading a body.
	UploadTimeout time.Duration

	// Authorize may refuse a request with status 401 and the error's text. The web UI and /health
	// are open to everyone.
	Authorize func(*http.Request) error
	// OnAnswer and OnBatch are for logs and metrics. They are called concurrently, for each request
	// with an image and for each batch.
	OnAnswer func(Outcome)
	OnBatch  func(images int)
}

// An Outcome says how a request with an image ended.
type Outcome struct {
	Route  string // "predict" or "explain"
	Status int    // 499, as in nginx, if the client went away
	Took   time.Duration
	Err    error // nil with status 200
}

const statusGone = 499

// A Handler serves a Model over HTTP, also under http.StripPrefix:
//
//	POST /predict  the classes of an image, as Hugging Face's task image-classification; also POST /
//	POST /explain  the same, with a picture of where the network looked
//	GET  /model    the model's description, and the limits
//	GET  /health   200
//	GET  /         a page that takes a dropped photo
//
// A regression model answers {"values": [{"name", "predicted_value"}]}.
//
// Errors are JSON, {"error": cause}. Queued requests are batched dynamically, but none waits for a
// batch to fill. A Handler has no goroutines while it is idle. docs/guides/serve-a-model.md
// describes the requests.
type Handler struct {
	model   current
	options Options
	budget  *budget.Budget // the memory of the uploads
	queue   queue
}

// New returns the handler of a model. It fails if a limit is out of range.
func New(m *infer.Model, o Options) (*Handler, error) {
	switch {
	case o.MaxBytes < 0 || o.MaxBytes > infer.MaxFileBytes:
		return nil, fmt.Errorf("a limit of %d bytes: want at most %d MiB", o.MaxBytes, infer.MaxFileBytes>>20)
	case o.MaxWaiting < 0 || o.UploadTimeout < 0:
		return nil, errors.New("a limit is negative: want more, or 0 for its default")
	}
	o.MaxBytes, o.MaxWaiting = cmp.Or(o.MaxBytes, DefaultMaxBytes), cmp.Or(o.MaxWaiting, DefaultMaxWaiting)
	o.UploadTimeout = cmp.Or(o.UploadTimeout, DefaultUploadTimeout)
	o.MaxBytes = min(o.MaxBytes, budget.Process().Usage().LimitBytes/2) // a body is in memory twice
	first := &served{Model: m, about: m.Describe()}
	return &Handler{model: current{served: first}, options: o, budget: budget.Process(), queue: queue{slots: o.MaxWaiting, idle: first.about.Threads}}, nil
}

// Waiting returns the number of requests that are uploaded and not yet answered.
func (h *Handler) Waiting() int { return h.options.MaxWaiting - h.queue.free() }

// ServeHTTP answers one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began, route := time.Now(), strings.Trim(r.URL.Path, "/")
	if route == "" && r.Method == http.MethodPost { // InferenceClient posts to the URL as it is given
		route = "predict"
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	body := h.startUpload(w, r)
	var answer response
	err := catching(func() (err error) {
		answer, err = h.answer(w.Header(), r, route, body)
		return err
	})
	body.release()
	if err != nil {
		answer = responseTo(err)
	}
	if h.options.OnAnswer != nil && r.Method == http.MethodPost && (route == "predict" || route == "explain") {
		h.options.OnAnswer(Outcome{route, answer.status, time.Since(began), err})
	}
	if body.pending {
		w.Header().Set("Connection", "close")
	}
	answer.write(w)
	body.discardRest(w)
}

func (h *Handler) answer(header http.Header, r *http.Request, route string, body *upload) (response, error) {
	methods := []string{http.MethodGet, http.MethodHead}
	switch route {
	case "predict", "explain":
		methods = []string{http.MethodPost}
	case "":
		methods = append(methods, http.MethodPost)
	case "page.css", "page.js", "health", "model":
	default:
		return response{}, refuse(http.StatusNotFound, "no such path: post an image to /predict")
	}
	if !slices.Contains(methods, r.Method) {
		header.Set("Allow", strings.Join(methods, ", "))
		return response{}, refuse(http.StatusMethodNotAllowed, "/%s takes %s", route, strings.Join(methods, " or "))
	}
	switch route {
	case "", "page.css", "page.js":
		return pageFile(header, r, route), nil
	case "health":
		return asJSON(map[string]string{"status": "ok"})
	}
	if h.options.Authorize != nil {
		if err := h.options.Authorize(r); err != nil {
			return response{}, refusal{err, http.StatusUnauthorized}
		}
	}
	if route == "model" {
		return asJSON(h.describe())
	}
	return h.classify(r, route == "explain", body)
}

// classify refuses what it can before it reads the body.
func (h *Handler) classify(r *http.Request, explain bool, body *upload) (response, error) {
	q, err := questionOf(r)
	switch {
	case err != nil:
		return response{}, err
	case r.ContentLength > h.options.MaxBytes:
		return response{}, tooLong(h.options.MaxBytes)
	case h.queue.free() == 0:
		return response{}, h.busy()
	}
	if err := body.receive(h.options); err != nil {
		return response{}, err
	}
	t := &ticket{ctx: r.Context(), question: q, explain: explain, contentType: r.Header.Get("Content-Type"), body: body, done: make(chan struct{})}
	switch err := h.await(t); {
	case errors.Is(err, infer.ErrNotImage) && !errors.Is(err, preprocess.ErrBlank) && t.contentType == "application/x-www-form-urlencoded": // -d drops line ends
		return response{}, fmt.Errorf("%w; to send a file, write `curl --data-binary @FILE`", err)
	case err != nil:
		return response{}, err
	case explain:
		return asJSON(t.explanation)
	}
	return asJSON(t.result())
}

func (h *Handler) busy() error {
	return refuse(http.StatusTooManyRequests, "the server is busy with %d requests, its limit: try again later", h.options.MaxWaiting)
}

// A refusal is an error with its status code.
type refusal struct {
	error
	status int
}

func refuse(status int, format string, args ...any) error {
	return refusal{fmt.Errorf(format, args...), status}
}

type response struct {
	status      int
	contentType string
	body        []byte
}

func asJSON(v any) (response, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return response{}, fmt.Errorf("the network's output is not finite: %w", err)
	}
	return response{http.StatusOK, "application/json", append(body, '\n')}, nil
}

func responseTo(err error) response {
	status, cause := http.StatusInternalServerError, err.Error()
	switch refused, is := errors.AsType[refusal](err); {
	case is:
		status = refused.status
	case errors.Is(err, infer.ErrTooLarge):
		status = http.StatusRequestEntityTooLarge
	case errors.Is(err, infer.ErrNotImage):
		status = http.StatusBadRequest
	case errors.Is(err, context.Canceled):
		status = statusGone
	case errors.Is(err, context.DeadlineExceeded):
		status = http.StatusServiceUnavailable
	}
	if errors.As(err, new(*failure.PanicError)) { // its text is for the log
		cause = "the server cannot process this request: its log says why"
	}
	r, _ := asJSON(map[string]string{"error": cause}) // text always has a JSON form
	r.status = status
	return r
}

func (r response) write(w http.ResponseWriter) {
	switch r.status {
	case http.StatusTooManyRequests:
		w.Header().Set("Retry-After", "1")
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	w.Header().Set("Content-Type", r.contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(r.body))) // the answer is whole before discardRest ends
	w.WriteHeader(r.status)
	_, _ = w.Write(r.body) // the client has gone
}
