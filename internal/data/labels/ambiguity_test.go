package labels

import (
	"errors"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/job"
)

// outcomes follows every choice, and returns what each sequence of flags reads. A star marks assumed choices.
func outcomes(t *testing.T, table string, o job.Table, flags string) (list []string) {
	set, err := readWith(t, table, o)
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	if !is && err != nil {
		return []string{flags + err.Error()}
	} else if !is {
		o.Separator = set.Separator
		if again, err := readWith(t, table, o); shown(again) != shown(set) {
			t.Errorf("%s: its own separator %q gives %s, %v", table, set.Separator, shown(again), err)
		}
		return []string{flags + shown(set)}
	}
	if !strings.HasSuffix(err.Error(), ambiguity.Error()) {
		t.Errorf("%q does not show its ambiguity", err)
	}
	for _, c := range ambiguity.Choices {
		next := reading.Reading{Table: o}.With(c.Add).Table
		if next == o {
			t.Fatalf("%s: %s changes nothing", table, c.Add)
		}
		star := map[bool]string{true: "*"}[c.Assumed]
		list = append(list, outcomes(t, table, next, flags+star+c.Add.Arguments()[1]+" ")...)
	}
	return list
}

func TestMeanings(t *testing.T) {
	for name, c := range map[string][2]string{
		"bare marks":     {column("0,0,1", "1,1,0"), "[2]/[0+1]"},
		"one-hot":        {column("0 1", "1 0"), "1/0"},
		"NumPy's marks":  {column("[0. 1. 1.]", "[1. 0. 0.]"), "[1+2]/[0]"},
		"unsure marks":   {column("1;-1;0", "0;1;1"), "absent [0]/[1+2]; skip [1+2]; present [0+1]/[1+2]"},
		"decimal commas": {column("1,0", "0,0"), "1/0"},
		"a last label 0": {column("2,0", "2", "0", "1,2", "1"), "none 2/2/0/1,2/1; *, [0+2]/[2]/[0]/[1+2]/[1]"},
		"ranges":         {column("(0, 2)", "(4, 6)"), "none (0, 2)/(4, 6); *| [0+2]/[4+6]"},
		"closed ranges":  {column("[0, 2]", "[2, 6]"), "none [0, 2]/[2, 6]; *| [0+2]/[2+6]"},
		"surnames":       {column("Li, A", "Li, B", "Wu, A", "Wu, B"), "none Li, A/Li, B/Wu, A/Wu, B; *, [A+Li]/[B+Li]/[A+Wu]/[B+Wu]"},
		"choices":        {column(`{"choices": ["hot dog", "dog"]}`, "hot dog", "dog"), "[dog+hot dog]/[hot dog]/[dog]"},
		"confidence":     {"f=label=Confidence/a=cat=1/a=dog=0/b=cat=0/b=dog=1/c=cat=0/c=dog=0", "Confidence [cat]/[dog]/[]; *none [cat+dog]/[cat+dog]/[cat+dog]"},
		"answers":        {"f=label=answer/a=cat=yes/a=dog=no/b=cat=no/b=dog=yes", "answer cat/dog; *none | [cat+dog]/[cat+dog]"},
		"votes":          {"f=label=rater/a=cat=p/a=dog=q/b=cat=q/b=dog=p/c=cat=p/c=dog=q", "*| [cat+dog]/[cat+dog]/[cat+dog]"},
		"blank marks":    {"f=p=q/a=1=/b=0=1", "absent p/q; skip q; present [p+q]/[q]"},
		"one finding":    {"f=edema/a=1.0/b=0.0/c=", "absent 1/0/0; *skip 1/0; present 1/0/1"},
		"three grades":   {"f=mood/a=1/b=0/c=-1", "1/0/-1"},
		"Y and N":        {"f=p=q/a=Y=Y/b=N=Y/c=Y=N", "p,q [p+q]/[q]/[p]; p Y/N/Y; q Y/Y/N"},
		"two verdicts":   {"f=label=target/a=1=1/b=0=1/c=1=0", "label 1/0/1; target 1/1/0; *label,target [label+target]/[target]/[label]"},
		"a revision":     {"f=label=label_fixed/a=cat=cat/b=cat=dog/c=dog=dog", "*label cat/cat/dog; label_fixed cat/dog/dog"},
		"a prediction":   {"f=label=Vorhersage/a=cat=cat/b=cat=dog/c=dog=dog", "*label cat/cat/dog; Vorhersage cat/dog/dog"},
		"likeliest":      {"f=Sex=none=dx/a=F=p=nv/b=M=q=nv/c=M=p=mel", "dx nv/nv/mel; 3 p/q/p; Sex F/M/M"},
		"two cranes":     {"f=crane=crane/a=1=0/b=0=1", "crane (2)/crane (3)"},
		"continents":     {column("NA", "EU", "SA"), "*NA EU/SA; none NA/EU/SA"},
		"R's NA":         {column("NA", "NA", "0", "1"), "*NA 0/1; none NA/NA/0/1"},
		"None":           {column("None", "Mild", "unknown"), "None/Mild/unknown"},
		"case":           {column("Ab", "Ab", "ab", "ab", "c"), "*loose Ab/Ab/Ab/Ab/c; exact Ab/Ab/ab/ab/c"},
		"zeros":          {column("1", "1", "01", "01", "2"), "*loose 1/1/1/1/2; exact 1/1/01/01/2"},
		"careless":       {column("cat", "cat", "Cat", "Cat", "CAT", "ox"), "cat/cat/cat/cat/cat/ox"},
		"genotypes":      {column("AA", "AA", "Aa", "Aa", "b"), "*loose AA/AA/AA/AA/b; exact AA/AA/Aa/Aa/b"},
		"widths":         {column("NG", "NG", "ＮＧ", "1", "1", "１", "キズ", "キズ", "ｷｽﾞ"), "NG/NG/NG/1/1/1/キズ/キズ/キズ"},
		"joined tables":  {column("1", "1", "1.0", "1.0", "2", "2.0"), "1/1/1/1/2/2"},
		"codes":          {"f=synset=label/a=n1=crane/b=n2=crane/c=n3=ox", "*label crane/crane/ox; synset n1/n2/n3"},
		"corners":        {"f=x1=y1=class/a=3=4=cat/b=5=4=dog/c=5=6=dog", "cat/dog/dog"},
		"near names":     {column("1.1", "1.10", "C", "C++"), "1.1/1.10/C/C++"},
	} {
		if got := strings.Join(outcomes(t, c[0], job.Table{}, ""), "; "); got != c[1] {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c[1])
		}
	}
}

func TestGivenMeanings(t *testing.T) {
	const chest = "f=p=q/a=1=/b=0=1/c=-1=0/d=="
	for _, c := range []struct {
		table string
		o     job.Table
		want  string
	}{
		{chest, job.Table{LabelColumn: "2-3", Blank: "absent", Uncertain: "present"}, "[p]/[q]/[p]/[]"},
		{chest, job.Table{LabelColumn: "p", Blank: "absent"}, "absent 1/0/0/0; skip 1/0/0; present 1/0/1/0; *none 1/0/-1/0"},
		{"f=p=q/a=1=0.5/b=0=1", job.Table{LabelColumn: "p,q"}, "absent p/q; skip q; present [p+q]/[q]"},
		{column("0,1,1", "['a', 'b']"), job.Table{Separator: "none"}, "[0,1,1]/[a+b]"},
		{column("['a', 'b']", "['a']"), job.Table{Separator: "none"}, "['a', 'b']/['a']"},
		{column("cat", "unknown", "-1.0", "NA"), job.Table{Unlabelled: "unknown,-1"}, "cat/NA"},
		{column("cat|dog", "cat", "", "dog"), job.Table{Blank: "skip"}, pets},
	} {
		if got := strings.Join(outcomes(t, c.table, c.o, ""), "; "); got != c.want {
			t.Errorf("%s with %+v:\n got %s\nwant %s", c.table, c.o, got, c.want)
		}
	}
}

func TestDeclaredClassesAgainstLabel(t *testing.T) {
	s, err := parse(t, `f=camera=label/a=["p"]=cat/b=["q"]=cat/c=["q"]=dog`)
	if err != nil {
		t.Fatal(err)
	}
	s.Columns[1].Named = true
	_, err = Choose(s, s.Columns[1:], "")
	if d, is := errors.AsType[*reading.Ambiguity](err); !is || d.Choices[0].Add.LabelColumn != "label" || !d.Choices[1].Assumed {
		t.Errorf("error %v", err)
	}
}
