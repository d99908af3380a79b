package commands

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/cli/commands/modelcmd"
	"convoy/internal/jobs/query"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/keys"
	"convoy/models"
	"convoy/nn"
)

func (tab) models() (names []string) {
	for _, m := range models.All() {
		names = append(names, m.Name)
	}
	return names
}

func (tab) roles() (names []string) {
	for _, role := range keys.Roles() {
		names = append(names, string(role))
	}
	return names
}

func (tab) settings() (names []string) {
	for _, s := range job.Settings() {
		names = append(names, s.Key+"=")
	}
	return names
}

func (tab) publishedSets() []string { return append(source.FetchNames(), "digits") }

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
			values = append(values, text.Phase(api.Phase(p)))
		}
	}
	return prefixed(key+"=", values)
}

func prefixed(prefix string, names []string) (all []string) {
	for _, name := range names {
		all = append(all, prefix+name)
	}
	return all
}

// holders returns the names of the keys that the authority in the first argument can revoke.
func (t tab) holders() (names []string) {
	a, err := keys.OpenAuthority(source.Expanded(t.args[0]))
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

func (t tab) layers() (names []string) {
	net, err := t.network()
	if err != nil {
		return nil
	}
	for _, l := range net.Layers() {
		names = append(names, cobra.CompletionWithDesc(l.Name, l.Layer))
	}
	return names
}

// network returns that of the run in the first argument, or else of --model. It reads no weights.
func (t tab) network() (*nn.Net, error) {
	if len(t.args) > 0 {
		about, err := checkpoint.About(rundir.LastState(source.Expanded(t.args[0])))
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
