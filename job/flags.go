package job

import (
	"reflect"
	"strings"
	"sync"
)

// A Flag sets a key of the job file.
type Flag struct {
	Name  string // without dashes in front
	Key   string // the key or the group that it sets, as in KEY=VALUE
	Field string // the key's field in job.File, such as Optimizer.LR
	Kind  string // names the value in the help; bool if the flag needs none
	Usage string
}

// Flags lists the flags that set job keys, in the order of their keys. Do not change the result.
func Flags() []Flag { return cachedFlags() }

var cachedFlags = sync.OnceValue(flags)

// flag gives the key a flag. kind names its value in the help, and is bool for a flag that needs none.
func (k key) flag(name, kind, usage string) key {
	k.option = Flag{Name: name, Key: k.path, Kind: kind, Usage: usage}
	return k
}

// groupFlag gives the key the flag of its group's shorthand: --data digits means data: digits.
func (k key) groupFlag(kind, usage string) key {
	k = k.flag(parent(k.path), kind, usage)
	k.option.Key = parent(k.path)
	return k
}

// readingFlag is flag for a field of Table or Layout. Commands without a job file have these flags
// too, so package reading derives the key from the flag's name. The values may be patterns, which
// are escaped.
func (k key) readingFlag(kind, usage string) key {
	return k.flag(strings.ReplaceAll(leaf(k.path), "_", "-"), kind, usage).escaped(0)
}

func flags() (all []Flag) {
	var f File
	for _, k := range byGroup() {
		if flag := k.option; flag.Name != "" {
			flag.Field = strings.Join(namesTo(reflect.ValueOf(&f), k.fields(&f)[0]), ".")
			all = append(all, flag)
		}
	}
	return all
}
