package query

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/text"
)

// condition is one test of a job, such as optimizer.lr>=0.05.
type condition struct {
	key      Key
	operator string
	values   []value        // alternatives, if they are numbers
	pattern  *regexp.Regexp // otherwise
	portable string         // the condition in a form that means the same in every time zone and release
}

var (
	conditionForm = regexp.MustCompile(`(?s)^([^=!<>~]+)(==|!=|<=|>=|=|<|>|~)([^=<>~].*|)$`)
	literal       = regexp.MustCompile(`^[\w./-]{1,256}$`)
	// second matches a value that goes on with another condition.
	second = regexp.MustCompile(`[\s,;&|][\w.]+\s*(!=|[=<>~])`)
)

// Literal reports whether a word means only itself as the value of a condition. The IDs and
// names of jobs do.
func Literal(word string) bool { return literal.MatchString(word) }

// errLoss is for users who mistake the setting loss for a metric.
var errLoss = errors.New("loss is the job file's loss function: the results are train_loss and test_loss")

func parseCondition(source string, now time.Time) (c condition, err error) {
	parts := conditionForm.FindStringSubmatch(source)
	if parts == nil {
		return c, errors.New("want a key, one of = != < <= > >= ~, and a value; put quotes around it for the shell, as in \"optimizer.lr>=0.05\"")
	}
	if c.key, err = Lookup(parts[1]); err != nil {
		return c, err
	}
	c.operator, c.portable = strings.Replace(parts[2], "==", "=", 1), source
	operand, ordered := strings.TrimSpace(parts[3]), strings.ContainsAny(c.operator, "<>")
	alternatives := strings.Split(operand, "|")
	for i, a := range alternatives {
		alternatives[i] = strings.Trim(a, ` "'`)
	}
	switch kind := c.key.kind; {
	case c.key.Name == "loss" && parsed(operand).Numeric:
		return c, errLoss
	case c.operator != "~" && second.MatchString(operand):
		return c, errors.New("give each condition with its own --where")
	case (ordered || c.operator == "~") && slices.Contains(alternatives, ""):
		return c, fmt.Errorf("want a value after %s", c.operator)
	case ordered && kind < number && c.key.Name != "input.resize": // a side, or HEIGHTxWIDTH
		return c, fmt.Errorf("%s is not a number: compare it with =, != or ~", c.key.Name)
	case !ordered && kind >= instant && operand != "":
		return c, fmt.Errorf("%s is a time: compare it with < or >", c.key.Name)
	case c.operator == "~" && kind >= number:
		return c, fmt.Errorf("%s is a number: compare it with =, !=, <, <=, > or >=", c.key.Name)
	case !ordered && kind < number:
		c.pattern, err = c.patternOf(alternatives)
		return c, err
	}
	for i, a := range alternatives {
		v, err := c.key.kind.read(a, now)
		if err != nil {
			return c, err
		}
		c.values = append(c.values, v)
		if c.key.kind == instant && ordered {
			alternatives[i] = time.UnixMicro(int64(v.Number * 1e6)).UTC().Format(time.RFC3339Nano)
			c.portable = c.key.Name + c.operator + strings.Join(alternatives, "|")
		}
	}
	return c, nil
}

// patternOf returns the expression that matches any of some texts with wildcards.
func (c condition) patternOf(texts []string) (*regexp.Regexp, error) {
	choices := c.key.kind.choices()
	for i, t := range texts {
		if choices != nil && c.operator != "~" {
			if t = strings.ToLower(t); !slices.Contains(choices, t) {
				return nil, fmt.Errorf("want one of %s, or several with | between them", strings.Join(choices, ", "))
			}
		}
		if c.key.kind == tags && strings.ContainsAny(t, ", ") {
			return nil, errors.New("want one tag, or several with | between them")
		}
		texts[i] = strings.NewReplacer(`\*`, ".*", ", ", ", ?", ",", ", ?").Replace(regexp.QuoteMeta(t))
	}
	if c.operator == "~" {
		return regexp.Compile("(?is)" + strings.Join(texts, "|"))
	}
	return regexp.Compile("(?s)^(?:" + strings.Join(texts, "|") + ")$")
}

// choices returns all values of a kind that has few, else nil.
func (k kind) choices() (all []string) {
	switch k {
	case truth:
		return []string{"true", "false"}
	case phase:
		for p := 1; p < len(api.Phase_name); p++ {
			all = append(all, api.Phase(p).Name())
		}
	}
	return all
}

// IsPhase reports whether a word is the name of a phase.
func IsPhase(word string) bool { return slices.Contains(phase.choices(), strings.ToLower(word)) }

// read reads a number or a time.
func (k kind) read(s string, now time.Time) (value, error) {
	v := parsed(s)
	switch {
	case s == "":
	case k == instant:
		for _, layout := range []string{time.RFC3339, time.DateOnly, "2006-01-02T15:04", "2006-01-02T15:04:05"} {
			if t, err := time.ParseInLocation(layout, strings.Replace(s, " ", "T", 1), now.Location()); err == nil {
				return numeric(float64(t.UnixMicro())/1e6, true), nil
			}
		}
		return v, errors.New("want a time such as 2026-03-31 or 2026-03-31 14:30; for the last days write age<7d")
	case k == seconds || k == age:
		d, err := text.ParseDuration(s)
		n := d.Seconds()
		if k == age {
			n -= fromNanos(now.UnixNano()).Number
		}
		return numeric(n, true), err
	case k == share:
		if percent, ok := strings.CutSuffix(s, "%"); ok {
			v = parsed(strings.TrimSpace(percent) + "e-2") // a division would round twice
		}
		if !v.Numeric || v.Number < 0 || v.Number > 1 {
			return v, errors.New("want a number from 0 to 1 such as 0.95, or a percentage such as 95%")
		}
	case !v.Numeric:
		return v, errors.New("want a number such as 64, 0.05 or 1e-3")
	case k == single && v.Number < 1<<53: // rounded as in a job file
		v = parsed(strconv.FormatFloat(v.Number, 'g', -1, 32))
	}
	return v, nil
}

func (c condition) holds(j subject) bool {
	var found bool
	switch v := c.key.of(j); {
	case c.pattern == nil:
		found = slices.ContainsFunc(c.values, func(w value) bool { return c.relates(v, w) })
	case c.key.kind == tags && !v.missing():
		found = slices.ContainsFunc(j.Tags, c.pattern.MatchString)
	case c.key.kind == texts:
		found = slices.ContainsFunc(strings.Split(v.Text, "\n"), c.pattern.MatchString)
	case v.missing(): // only an empty alternative matches it, no wildcard
		found = c.pattern.MatchString("") && !c.pattern.MatchString("\x00")
	default:
		found = c.pattern.MatchString(v.Text)
	}
	return found != (c.operator == "!=")
}

// relates compares a job's value with one of the condition. It takes != for =.
func (c condition) relates(v, w value) bool {
	if !v.Numeric || !w.Numeric {
		return v == w
	}
	return strings.IndexByte(c.operator, "<=>"[1+v.compare(w)]) >= 0
}
