package web

import (
	"fmt"
	"slices"
	"sync"

	"convoy/internal/data/core"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// A Preparation is the reader of a run that has no job yet, because `train` is still reading its images or choosing
// its network. Its page shows the stages of that work, until HandOver. It is safe for concurrent use.
type Preparation struct {
	runs.Reader // it has no runs

	mu      sync.Mutex
	stages  []stage // in the order in which they have begun
	current string  // the name of one
	problem string
}

// A stage is a part of a run's preparation.
type stage struct {
	Name, Unit  string
	Done, Total int64 // Total is 0 if it is unknown
}

// Count says how much of the stage is done, such as "120 of 200 images".
func (s stage) Count() string {
	if s.Unit == "bytes" {
		return host.Bytes(s.Done) + text.If(s.Total > 0, " of "+host.Bytes(s.Total))
	}
	return fmt.Sprint(s.Done, text.If(s.Total > 0, fmt.Sprint(" of ", s.Total)), " ", s.Unit)
}

// NewPreparation returns a preparation without stages, and its page.
func NewPreparation() (*Preparation, *Page) {
	p := &Preparation{Reader: runs.NewFolders()}
	page := ReadOnly(p)
	page.OpenOnRun = true
	return p, page
}

// Report records the progress of a stage, which is then the current one. Its arguments are those of train.Progress.
func (p *Preparation) Report(what, unit string, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := stage{what, unit, done, total}
	if i := slices.IndexFunc(p.stages, func(s stage) bool { return s.Name == what }); i >= 0 {
		p.stages[i] = now
	} else {
		p.stages = append(p.stages, now)
	}
	p.current = what
}

// Fail records why the run does not start.
func (p *Preparation) Fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.problem = err.Error()
}

type preparationView struct {
	*visit
	Stages, Trials []stage // Trials are those of the candidates for the model auto
	Current        string
	Failure        string
}

// Over hides that of the visit, whose notice is about a run that has a folder.
func (preparationView) Over() bool { return false }

func (v *visit) preparation(p *Preparation) view {
	p.mu.Lock()
	defer p.mu.Unlock()
	shown := preparationView{visit: v, Current: p.current, Failure: p.problem}
	for _, s := range p.stages {
		if core.Stage(s.Name).IsTrial() {
			shown.Trials = append(shown.Trials, s)
		} else {
			shown.Stages = append(shown.Stages, s)
		}
	}
	return view{"Preparing the run", shown, []string{"preparation"}}
}
