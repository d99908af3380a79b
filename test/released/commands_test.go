//go:build released

package released

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

// changed are defaults that were wrong in a release, with why. The key is release, command
// and flag.
var changed = map[string]string{
	"release 1 coordinator train --lr":        "one rate for all models taught most of them nothing",
	"release 1 coordinator train --momentum":  "the same",
	"release 1 coordinator train --clip-norm": "the same",
	"release 1 coordinator train --schedule":  "the same",
	"release 1 coordinator train --normalize": "the same",
	"release 1 coordinator train --batch":     "a small data set had a dozen steps",
}

// reworded has defaults that are the same in other words, by their text in the release.
var reworded = map[string]string{
	"all cores":                               "one for each core",
	"all cores divided by the workers":        "the cores divided by the workers",
	"as they are":                             "no change",
	"nowhere":                                 "none",
	"this one alone":                          "only this one",
	"what the model was made for":             "that of the model",
	"of a job file: its data's":               "for a job: that of its data",
	"that of docs/benchmarks.md":              "256",
	"that of docs/benchmarks.md: 256":         "256",
	"each model's of docs/benchmarks.md: 256": "256",
	"for a job file: that of its data":        "for a job: that of its data",
	"32768":                                   "32GiB",
	"8192":                                    "8GiB",
}

// renamed has the flags whose released spelling works, but is not in the help.
var renamed = map[string]string{
	"coordinator serve --data":           "--store",
	"coordinator doctor --data":          "--store",
	"coordinator cluster recover --data": "--store",
	"coordinator cluster restore --data": "--store",
	"coordinator bench scaling --link":   "--link-rate",
	"coordinator bench scaling --loss":   "--packet-loss",
	"coordinator chaos --quiet":          "--no-progress",
}

// flagLine is a flag in the help of a command: its letter, name, type, and text.
var flagLine = regexp.MustCompile(`(?m)^ +(?:-(\w), |    )--([\w-]+)(?: (\w+))?   +(.*)$`)

// standard is the default that a flag's text names.
var standard = regexp.MustCompile(`\(default:? "?([^",)]*)"?`)

// variable is an environment variable that the help names.
var variable = regexp.MustCompile(`CONVOY_[A-Z_]+`)

// commandList is a list of subcommands in the help of a command.
var commandList = regexp.MustCompile(`(?m)^[A-Z].* [Cc]ommands:\n(?:  .*\n)+`)

// commandLine is a subcommand in the help of a command.
var commandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +\S`)

type option struct{ Letter, Kind, Standard string }

// plainHome is an environment in which the default folders are the same on every machine.
var plainHome = []string{"HOME=/home/tester", "XDG_CACHE_HOME=", "XDG_CONFIG_HOME=", "TMPDIR="}

// offers returns the flags of a program's commands, by command and flag, and a key
// without a flag for each command and each of its variables.
func offers(t *testing.T, bin, program string) map[string]option {
	t.Helper()
	all := map[string]option{}
	open := [][]string{nil}
	for len(open) > 0 {
		path := open[0]
		open = open[1:]
		name := strings.Join(append([]string{program}, path...), " ")
		answer := askWith(t, plainHome, bin, program, t.TempDir(), append(slices.Clone(path), "--help")...)
		if answer.code != 0 {
			t.Fatalf("%s --help: %+v", name, answer)
		}
		help := answer.stdout
		all[name] = option{}
		for _, v := range variable.FindAllString(help, -1) {
			all[name+" "+v] = option{}
		}
		for _, f := range flagLine.FindAllStringSubmatch(help, -1) {
			offered := option{Letter: f[1], Kind: f[3]}
			if d := standard.FindStringSubmatch(f[4]); d != nil && f[2] != "id" { // an ID has the names of host and process
				offered.Standard = strings.Trim(d[1], "[]")
			}
			all[name+" --"+f[2]] = offered
		}
		for _, commands := range commandList.FindAllString(help, -1) {
			for _, c := range commandLine.FindAllStringSubmatch(commands, -1) {
				if c[1] != "help" {
					open = append(open, append(slices.Clone(path), c[1]))
				}
			}
		}
	}
	return all
}

func offersOfBoth(t *testing.T, bin string) map[string]map[string]option {
	return map[string]map[string]option{"coordinator": offers(t, bin, "coordinator"), "worker": offers(t, bin, "worker")}
}

func TestCommandsAndFlags(t *testing.T) {
	now := offersOfBoth(t, testenv.BuildPrograms(t))
	each(t, func(t *testing.T, old *release) { testCommandsAndFlags(t, old, now) })
}

func testCommandsAndFlags(t *testing.T, old *release, programs map[string]map[string]option) {
	released := recall(t, old, t.TempDir(), func(old *built) map[string]map[string]option { return offersOfBoth(t, old.programs) })
	for program, now := range programs {
		before := released[program]
		if len(before) < 10 {
			t.Fatalf("%s offered %d commands and flags: the help is not understood", program, len(before))
		}
		for _, key := range slices.Sorted(maps.Keys(before)) {
			was := before[key]
			is, ok := now[key]
			if name := renamed[key]; name != "" {
				words := strings.Fields(key)
				is, ok = now[strings.Join(words[:len(words)-1], " ")+" "+name]
				ok = ok && !strings.Contains(ask(t, testenv.BuildPrograms(t), program, t.TempDir(), append(words[1:], "1", "--help")...).stderr, "unknown flag")
			}
			if command, found := strings.CutSuffix(key, "--output"); found && now[command+"--out"].Letter == "o" {
				is.Letter = "o" // it takes a format too, as TestEveryCommand shows
			}
			switch {
			case !ok:
				t.Errorf("%s is gone", key)
			case was.Letter != "" && is.Letter != was.Letter || (is.Kind == "") != (was.Kind == ""):
				t.Errorf("%s was %+v and is %+v", key, was, is)
			case is.Standard != was.Standard && is.Standard != reworded[was.Standard] && changed[old.String()+" "+key] == "":
				t.Errorf("the default of %s was %q and is %q", key, was.Standard, is.Standard)
			}
		}
	}
}
