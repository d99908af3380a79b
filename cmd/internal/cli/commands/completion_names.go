package commands

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/client"
	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/cmd/internal/cli/remote"
	"convoy/data"
	"convoy/internal/apitext"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/keys"
	"convoy/models"
	"convoy/nn"
)

func (tab) models() []string { return models.Names() }

func (tab) roles() []string {
	return lists.Map(keys.Roles(), func(role keys.Role) string { return string(role) })
}

func (tab) settings() []string {
	return lists.Map(job.Settings(), func(s job.Setting) string { return s.Key + "=" })
}

func (tab) publishedSets() []string { return append(prepare.FetchNames(), "digits") }

func (tab) queryKeys() []string { return query.Names() }

func (t tab) orders() []string {
	if strings.HasPrefix(t.typed, "-") {
		return prefixed("-", query.Names())
	}
	return query.Names()
}

func (t tab) conditions() []string {
	key, _, valued := strings.Cut(t.typed, "=")
	if !valued {
		return query.Names()
	}
	var values []string
	switch strings.TrimSuffix(key, "!") {
	case "model":
		values = t.models()
	case "sweep":
		values = t.sweeps()
	case "phase":
		for _, p := range slices.Sorted(maps.Keys(api.Phase_name))[1:] { // 0 is not a phase
			values = append(values, api.Phase(p).Name())
		}
	}
	return prefixed(key+"=", values)
}

func prefixed(prefix string, names []string) []string {
	return lists.Map(names, func(name string) string { return prefix + name })
}

// holders returns the names of the keys that the authority in the first argument can revoke.
func (t tab) holders() (names []string) {
	a, err := keys.OpenAuthority(prepare.Expanded(t.args[0]))
	if err != nil {
		return nil
	}
	all, _ := a.List() // the command reports it
	for _, k := range all {
		if !k.Revoked && !slices.Contains(t.args[1:], k.Name) {
			names = append(names, cobra.CompletionWithDesc(k.Name, string(k.Role)))
		}
	}
	return names
}

// paths returns the entries of the folder that is being typed. Folders end in a separator.
func (t tab) paths(wanted func(path string) bool) (names []string) {
	dir, begun := filepath.Split(t.typed)
	entries, _ := os.ReadDir(cmp.Or(dir, ".")) // the shell takes over, also for ~
	for _, e := range entries {
		switch path := platform.Operand(dir + e.Name()); {
		case !strings.HasPrefix(e.Name(), begun), begun == "" && e.Name()[0] == '.', !printable.Is(path):
		case wanted(path):
			names = append(names, path)
		case runs.IsFolder(path):
			names = append(names, path+string(filepath.Separator))
		}
	}
	return names
}

func (t tab) folders() []string { return t.paths(data.IsImported) }

func (t tab) runs() []string {
	checkpoints := t.c.Parent().Name() != "job"
	return t.paths(func(path string) bool {
		return runs.MadeByTrain(path) || rundir.IsSweep(path) || checkpoints && filepath.Ext(path) == ".safetensors"
	})
}

func (t tab) layers() []string {
	net, err := t.network()
	if err != nil {
		return nil
	}
	return lists.Map(net.Layers(), func(l nn.Info) string { return cobra.CompletionWithDesc(l.Name, l.Layer) })
}

// network returns that of the run in the first argument, or else of --model. It reads no weights.
func (t tab) network() (*nn.Net, error) {
	if len(t.args) > 0 {
		about, err := checkpoint.About(rundir.LastState(prepare.Expanded(t.args[0])))
		if err != nil {
			return nil, err
		}
		return models.ForRecipe(about.Recipe)
	}
	m, err := models.Of(job.Recipe{Model: t.flag("model", "")})
	if err != nil {
		return nil, err
	}
	return m.Build(modelcmd.DefaultClasses, m.Input, nn.Options{})
}

// completionTimeout is how long a press of Tab waits for the cluster.
const completionTimeout = time.Second

// ask calls the cluster that the command line names. It drops errors, because a message would
// garble the line being typed.
func (t tab) ask(do func(context.Context, *client.Client) error) {
	if strings.ContainsAny(t.typed, `/\`) { // a path
		return
	}
	r := remote.Default()
	r.Address, r.TLS, r.Timeout = t.flag("addr", r.Address), prepare.Expanded(t.flag("tls", r.TLS)), completionTimeout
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
				names = append(names, cobra.CompletionWithDesc(s.GetJob(), s.GetPhase().Name()))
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
				names = append(names, cobra.CompletionWithDesc(r.GetSweep(), apitext.SweepPhase(r)))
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

// machines lists the drained machines for `cluster undrain`, and the others for `cluster drain`.
func (t tab) machines() (names []string) {
	t.ask(func(ctx context.Context, cl *client.Client) error {
		s, err := cl.Cluster(ctx)
		for _, w := range s.GetWorkers() {
			if drained := w.GetDrain() != nil; drained == (t.c.Name() == "undrain") {
				names = append(names, apitext.MachineOf(w))
			}
		}
		return err
	})
	slices.Sort(names)
	return slices.Compact(names)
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
		return paused || p == api.Phase_PHASE_FAILED
	case "update":
		return !p.Ended() || p == api.Phase_PHASE_FAILED
	case "delete":
		return p.Ended()
	}
	return true
}
