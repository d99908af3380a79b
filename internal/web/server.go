package web

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/prepare"
	"convoy/internal/runs"
)

// Cluster is the part of client.Client that the web UI uses.
type Cluster interface {
	runs.Reader
	Cluster(context.Context) (*api.ClusterStatus, error)
	Usage(context.Context, *api.UsageRequest) (*api.UsageResponse, error)

	Submit(context.Context, client.Submission) (*api.JobStatus, error)
	Pause(ctx context.Context, job string) (*api.JobStatus, error)
	Resume(ctx context.Context, job string) (*api.JobStatus, error)
	Cancel(ctx context.Context, job string) (*api.JobStatus, error)
	CancelSweep(ctx context.Context, sweep string) (*api.SweepRecord, error)
}

// Page serves the web UI at "/". Its links and redirects are relative, so any prefix may be
// stripped.
type Page struct {
	// Downloads lets the form download pretrained weights. Only a client's page may.
	Downloads bool

	// OpenOnRun is for a cluster that exists for one run or sweep: "/" shows it, and Finish says
	// that it is over. Set it before the first request.
	OpenOnRun bool

	// Local says that the jobs are the user's own runs, whose data folders are on this machine. Visitors
	// with a full link then see the original photos, and correct their labels. Never set it for a cluster
	// that takes jobs from other people: a job file could name any folder.
	Local bool

	reader  runs.Reader
	cluster Cluster // the same, or nil if it reads folders
	mux     http.ServeMux
	streams chan struct{} // an element for each open stream
	photos  chan struct{} // an element for each photo that has no answer yet
	finish  sync.Once
	over    chan struct{}
	changes atomic.Int64 // that visitors have made; each outdates the statuses and lists
	crowded atomic.Bool  // a list has had manyJobs
	painter painter
	next    atomic.Pointer[successor] // nil until HandOver

	undo      *undoHistory
	enlarging chan struct{}                 // has an element while a photo is enlarged
	corrected atomic.Pointer[chan struct{}] // is closed and replaced after each correction

	statuses     memo[*api.JobStatus]
	lists        memo[list]
	machines     memo[*api.ClusterStatus]
	sweepList    memo[[]*api.SweepSummary]
	sweeps       memo[*api.SweepRecord]
	sets         memo[prepare.HeldSets]
	weights      memo[bool]
	histories    memo[*history]
	logs         memo[eventLog]
	ledgers      memo[[]*api.LedgerRow]
	drawings     memo[*drawing]
	examinations memo[*examination]
	models       memo[*modelFacts]
	rates        memo[cautions.SplitRates]
	digested     memo[[]*api.JobStatus]
	pairs        memo[*pairedTest]
	updates      memo[update]

	crossValidations memo[*crossValidation]
	suspects         memo[[]suspect]
	tables           memo[*tableReading]
}

// views has the views by their paths.
var views = map[string]func(*visit) view{
	"":         (*visit).home,
	"jobs":     (*visit).overview,
	"sweep":    (*visit).sweep,
	"network":  (*visit).network,
	"mistakes": (*visit).mistakes,
	"suspects": (*visit).suspects,
	"photo":    (*visit).photo,
	"log":      (*visit).log,
	"ledger":   (*visit).ledger,
	"submit":   (*visit).form,
}

// ReadOnly returns a page that shows the jobs of a reader, without machines, forms or buttons.
func ReadOnly(reader runs.Reader) *Page {
	p := &Page{reader: reader, streams: make(chan struct{}, maxStreams), photos: make(chan struct{}, maxPhotos), over: make(chan struct{})}
	p.drawings.size, p.lists.size, p.logs.size, p.sweeps.size = 32, 64, 64, 64
	p.examinations.size, p.examinations.patience = 8, tick
	p.crossValidations.size, p.suspects.size, p.tables.size = 8, 8, 8
	p.digested.size, p.digested.patience = 8, tick // each fetch may read many shards
	p.enlarging, p.undo = make(chan struct{}, 1), new(undoHistory)
	p.corrected.Store(new(make(chan struct{})))
	p.mux.HandleFunc("GET /{$}", p.show)
	p.mux.HandleFunc("GET /{view}", p.show)
	p.mux.HandleFunc("GET /events", p.events)
	p.mux.HandleFunc("GET /probe.js", serveProbe)
	p.mux.HandleFunc("GET /alive", func(http.ResponseWriter, *http.Request) {}) // says that the link is accepted
	p.mux.HandleFunc("GET /example", p.enlarge)
	p.mux.HandleFunc("POST /photo", p.classifyPhoto)
	p.mux.HandleFunc("POST /correct", p.correct)
	p.serveFiles()
	return p
}

// New returns the web UI of a cluster.
func New(c Cluster) *Page {
	p := ReadOnly(c)
	p.cluster = c
	p.mux.HandleFunc("POST /submit", p.submit)
	p.mux.HandleFunc("POST /pause", action(p, "./", "job", c.Pause))
	p.mux.HandleFunc("POST /resume", action(p, "./", "job", c.Resume))
	p.mux.HandleFunc("POST /cancel", action(p, "./", "job", c.Cancel))
	p.mux.HandleFunc("POST /cancel-sweep", action(p, "sweep", "sweep", c.CancelSweep))
	return p
}

// Dedicate says that the process only serves the page, so that it draws and evaluates whatever visitors
// ask for. Call it before the first request.
func (p *Page) Dedicate() { p.painter.dedicated = true }

func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if next := p.next.Load(); next != nil {
		next.ServeHTTP(w, next.renamed(r))
		return
	}
	w.Header().Set("Content-Security-Policy", policy())
	w.Header().Set("X-Content-Type-Options", "nosniff")
	p.mux.ServeHTTP(w, r)
}

// Finish makes every stream send a last update and return. It does not wait: call it while the
// cluster still answers, then wait for the streams with http.Server.Shutdown.
func (p *Page) Finish() {
	if next := p.next.Load(); next != nil {
		next.Finish()
	}
	p.finish.Do(func() {
		p.changes.Add(1)
		close(p.over)
	})
}

// outdate makes every stream send an update without waiting for its tick.
func (p *Page) outdate() {
	p.changes.Add(1)
	close(*p.corrected.Swap(new(make(chan struct{}))))
}

func (p *Page) finished() bool {
	select {
	case <-p.over:
		return true
	default:
		return false
	}
}

// paintAfter is how long a browser waits for data. Its stream brings the rest. Other clients
// open no stream, so they wait for all.
const paintAfter = 150 * time.Millisecond

func (p *Page) show(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	if strings.Contains(r.Header.Get("Accept"), "text/html") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, paintAfter)
		defer cancel()
	}
	v := p.newVisit(ctx, r.PathValue("view"), r.URL.Query())
	v.respond(w, v.collect())
}

// A refusedAction leads back to the view whose button was pressed.
type refusedAction struct {
	*visit
	Back string // the link
	Noun string // "job" or "sweep"
}

// action changes the job or sweep that the query names under key, and leads to its view.
func action[T any](p *Page, path, key string, do func(context.Context, string) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := p.newVisit(r.Context(), path, r.URL.Query())
		if _, err := do(r.Context(), v.Query.Get(key)); err != nil {
			v.Static = true
			v.note(err)
			v.respond(w, view{data: refusedAction{v, path + "?" + v.Query.Encode(), key}, parts: []string{"refused"}})
			return
		}
		p.changed(w, path+"?"+v.Query.Encode())
	}
}

// changed leads to a relative URL, which http.Redirect would make absolute.
func (p *Page) changed(w http.ResponseWriter, to string) {
	p.changes.Add(1)
	w.Header().Set("Location", to)
	w.WriteHeader(http.StatusSeeOther)
}
