package commands

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli"
	"convoy/data"
	"convoy/internal/data/formats"
	"convoy/internal/prepare"
	"convoy/job"
	"convoy/nn"
	"convoy/weights"
)

// A tab is one request for completion.
type tab struct {
	c     *cobra.Command
	args  []string // before the word
	typed string
}

// flagKinds describes the values of flags in the notation of a usage line: upper case is a
// placeholder, and lower case is a literal value. An entry for one command overrides the general
// entry.
var flagKinds = map[string]string{
	"algorithm":  anyOf(job.AlgorithmAuto, job.AlgorithmDirect),
	"background": "white|black",
	"columns":    "KEY,",
	"data":       "DATA|FOLDER",
	"data-dir":   "DIR",
	"fit":        anyOf(job.FitCrop, job.FitPad, job.FitSquash),
	"freeze":     "LAYER|" + nn.Backbone + ",",
	"layer":      "LAYER,",
	"log-format": "auto|console|json",
	"log-level":  "debug|info|warn|error",
	"mode":       "strong|weak",
	"model":      "MODEL",
	"normalize":  anyOf(job.NormalizeAuto, job.NormalizeUnit, job.NormalizeSet, job.NormalizeImageNet),
	"optimizer":  anyOf(job.OptimizerSGD, job.OptimizerAdam, job.OptimizerAdamW, job.OptimizerMuon),
	"output":     anyOf(cli.Formats()...),
	"precision":  anyOf(job.PrecisionFloat32, job.PrecisionInt16, job.PrecisionMixed),
	"resume":     "RUN",
	"role":       "ROLE",
	"runs":       "DIR",
	"schedule":   anyOf(job.ScheduleConstant, job.ScheduleStep, job.ScheduleCosine, job.ScheduleLinear),
	"set":        "SETTING",
	"sort":       "ORDER,",
	"split":      anyOf(data.Train, data.Val, data.Test),
	"store":      "DIR",
	"test-split": "test|val",
	"tls":        "DIR",
	"where":      "CONDITION",
	"wire":       anyOf(job.WireFloat32, job.WireBFloat16),

	"bench infer precision":   inferencePrecisions,
	"bench step precision":    anyOf(job.PrecisionFloat32, job.PrecisionMixed),
	"model embed precision":   inferencePrecisions,
	"model eval precision":    inferencePrecisions,
	"model predict precision": inferencePrecisions,
	"model serve precision":   inferencePrecisions,

	"data import format":   anyOf(formats.Names()...),
	"job update set":       "priority=|workers.max=",
	"model export format":  anyOf(weights.ONNX, weights.Safetensors),
	"model predict output": anyOf(cli.Formats(cli.JSONLines, cli.CSV)...),
	"train loss":           anyOf(job.LossAuto, job.LossCrossEntropy, job.LossSquaredDistance, job.LossRBF, job.LossBinary),
}

var inferencePrecisions = anyOf(job.PrecisionFloat32, job.PrecisionInt16)

// argumentKinds has the words of usage lines that do not tell their kind.
var argumentKinds = map[string]string{
	"cluster drain NAME":         "MACHINE",
	"cluster undrain NAME":       "MACHINE",
	"cluster remove ID":          "COORDINATOR",
	"cluster transfer-leader ID": "COORDINATOR",
	"data sample SET":            "DATA|FOLDER",
	"job diff A":                 "JOB|SWEEP|RUN",
	"job diff B":                 "JOB|SWEEP|RUN",
	"keys revoke NAME":           "HOLDER",
	"model fetch NAME":           anyOf(prepare.FetchableModels()...),
}

// namesOfKind has the functions that list names. The shell completes other kinds as paths.
var namesOfKind = map[string]func(tab) []string{
	"CONDITION": tab.conditions, "COORDINATOR": tab.coordinators, "DATA": tab.publishedSets, "FOLDER": tab.folders,
	"HOLDER": tab.holders, "JOB": tab.jobs, "KEY": tab.queryKeys, "LAYER": tab.layers, "MACHINE": tab.machines, "MODEL": tab.models, "ORDER": tab.orders,
	"ROLE": tab.roles, "RUN": tab.runs, "SET": tab.storedSets, "SETTING": tab.settings, "SWEEP": tab.sweeps,
}

func anyOf(values ...string) string { return strings.Join(values, "|") }

// commandName returns the words of a command without the program's name.
func commandName(c *cobra.Command) string {
	_, name, _ := strings.Cut(c.CommandPath(), " ")
	return name
}

// asksForCompletion reports whether a shell has sent a command line. Other lines do without
// addCompletion, because cobra never frees a command whose flags it can complete.
func asksForCompletion(args []string) bool {
	return slices.Contains(args, cobra.ShellCompRequestCmd) || slices.Contains(args, cobra.ShellCompNoDescRequestCmd)
}

// addCompletion sets up shell completion for c and its subcommands. A command's usage line
// says what its arguments are.
func addCompletion(c *cobra.Command) {
	for _, sub := range c.Commands() {
		addCompletion(sub)
	}
	c.ValidArgsFunction = completeArgument
	register := func(f *pflag.Flag) {
		if kind := cmp.Or(flagKinds[commandName(c)+" "+f.Name], flagKinds[f.Name]); kind != "" && !f.Hidden {
			// The only error here is that an inherited flag has its function already.
			_ = c.RegisterFlagCompletionFunc(f.Name, func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
				return tab{c, args, typed}.complete(kind)
			})
		}
	}
	c.Flags().VisitAll(register)
	c.PersistentFlags().VisitAll(register)
}

func completeArgument(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	for i, word := range strings.Fields(c.Use)[1:] {
		if i == len(args) || strings.Contains(word, "...") {
			word = strings.Trim(word, "[].")
			return tab{c, args, typed}.complete(cmp.Or(argumentKinds[commandName(c)+" "+word], word))
		}
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// complete completes a word such as JOB|RUN, or a list of them if it ends in a comma. If no name
// fits and the word may be a path, the shell completes paths.
func (t tab) complete(word string) (names []string, then cobra.ShellCompDirective) {
	if word == "DIR" {
		return nil, cobra.ShellCompDirectiveFilterDirs
	}
	word, list := strings.CutSuffix(word, ",")
	before := ""
	if at := strings.LastIndex(t.typed, ",") + 1; list {
		before, t.typed = t.typed[:at], t.typed[at:]
	}
	var all []string
	then = cobra.ShellCompDirectiveNoFileComp
	for kind := range strings.SplitSeq(word, "|") {
		if kind == strings.ToLower(kind) {
			all = append(all, kind)
			continue
		}
		if namesOfKind[kind] != nil {
			all = append(all, namesOfKind[kind](t)...)
		}
		if namesOfKind[kind] == nil || kind == "RUN" || kind == "FOLDER" {
			then = cobra.ShellCompDirectiveDefault
		}
	}
	for _, name := range all {
		if !strings.HasPrefix(name, t.typed) {
			continue
		}
		names = append(names, before+name)
		if strings.TrimRight(name, `=/\`) != name || word == "CONDITION" && !strings.Contains(name, "=") {
			then |= cobra.ShellCompDirectiveNoSpace // the word continues
		}
	}
	return names, then
}
