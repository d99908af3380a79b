package commands

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli/remote"
	"convoy/internal/jobs/source"
	"convoy/internal/text"
)

// completionTimeout is how long a press of Tab waits for the cluster.
const completionTimeout = time.Second

// ask calls the cluster that the command line names. It drops errors, because a message would
// garble the line being typed.
func (t tab) ask(do func(context.Context, *client.Client) error) {
	if strings.ContainsAny(t.typed, `/\`) { // a path
		return
	}
	r := remote.Default()
	r.Address, r.TLS, r.Timeout = t.flag("addr", r.Address), source.Expanded(t.flag("tls", r.TLS)), completionTimeout
	ctx, cancel := context.WithTimeout(t.c.Context(), completionTimeout)
	defer cancel()
	_ = r.With(func(cl *client.Client) error { return do(ctx, cl) })
}

// flag returns the value of a flag on the command line.
func (t tab) flag(name, unset string) string {
	if f := t.c.Flag(name); f != nil && f.Changed {
		return f.Value.String()
	}
	return unset
}

func (t tab) jobs() (names []string) {
	t.ask(func(ctx context.Context, cl *client.Client) error {
		jobs, err := cl.List(ctx)
		for _, s := range jobs {
			if actsOn(t.c.Name(), s.GetPhase()) {
				names = append(names, cobra.CompletionWithDesc(s.GetJob(), text.Phase(s.GetPhase())))
			}
		}
		return err
	})
	return names
}

func (t tab) sweeps() (names []string) {
	t.ask(func(ctx context.Context, cl *client.Client) error {
		for s, err := range cl.Sweeps(ctx) {
			if err != nil {
				return err
			}
			if r := s.GetRecord(); !r.GetEnded() || t.c.Name() != "cancel" {
				names = append(names, cobra.CompletionWithDesc(r.GetSweep(), text.SweepPhase(r)))
			}
		}
		return nil
	})
	return names
}

func (t tab) storedSets() (names []string) {
	t.ask(func(ctx context.Context, cl *client.Client) error {
		u, err := cl.Usage(ctx, &api.UsageRequest{Sets: true, Limit: 1000})
		for _, s := range u.GetSets() {
			if s.IsBlob() {
				names = append(names, cobra.CompletionWithDesc(text.Short(s.GetManifest()), "weights"))
				continue
			}
			if t.typed != "" {
				names = append(names, text.Short(s.GetManifest()))
			}
			names = append(names, s.GetName())
		}
		return err
	})
	slices.Sort(names)
	return slices.Compact(names)
}

func (t tab) coordinators() (names []string) {
	t.ask(func(ctx context.Context, cl *client.Client) error {
		s, err := cl.Cluster(ctx)
		for _, r := range s.GetReplicas() {
			names = append(names, cobra.CompletionWithDesc(r.GetId(), r.GetAddress()))
		}
		return err
	})
	return names
}

// actsOn reports whether a subcommand of job is of use for a job in phase p.
func actsOn(command string, p api.Phase) bool {
	paused := p == api.Phase_PHASE_PAUSED || p == api.Phase_PHASE_PAUSING
	switch command {
	case "cancel":
		return !p.Ended()
	case "pause":
		return !p.Ended() && !paused
	case "resume":
		return paused
	case "delete":
		return p.Ended()
	}
	return true
}
