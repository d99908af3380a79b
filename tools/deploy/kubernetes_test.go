package deploy

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	autoscaling "k8s.io/api/autoscaling/v2"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

type cluster struct {
	images       []string
	service      core.Service
	budget       policy.PodDisruptionBudget
	coordinators apps.StatefulSet
	workers      apps.Deployment
	autoscaler   autoscaling.HorizontalPodAutoscaler
}

func (c *cluster) kinds() map[string]any {
	return map[string]any{
		"v1 Service": &c.service, "policy/v1 PodDisruptionBudget": &c.budget, "apps/v1 StatefulSet": &c.coordinators,
		"apps/v1 Deployment": &c.workers, "autoscaling/v2 HorizontalPodAutoscaler": &c.autoscaler,
	}
}

// manifests reads the files that the kustomization names.
func manifests(t *testing.T) (c cluster) {
	var k struct {
		meta.TypeMeta
		Namespace string              `json:"namespace"`
		Resources []string            `json:"resources"`
		Images    []map[string]string `json:"images"`
	}
	must(t, decode(read(t, "deploy/kubernetes/kustomization.yaml"), &k))
	for _, image := range k.Images {
		c.images = append(c.images, image["name"])
	}
	var files []string
	for _, file := range k.Resources {
		files = append(files, read(t, "deploy/kubernetes/"+file))
	}
	objects(t, strings.Join(files, "---\n"), c.kinds())
	return c
}

// eachCluster runs a test on the manifests, and on the chart with a change in every value.
func eachCluster(t *testing.T, test func(*testing.T, cluster)) {
	t.Run("manifests", func(t *testing.T) { test(t, manifests(t)) })
	t.Run("chart", func(t *testing.T) { test(t, changedChart(t).cluster) })
}

// pod is a template's only container, with its variables filled in as the kubelet does it.
type pod struct {
	core.Container
	spec       core.PodSpec
	env, flags map[string]string
	ports      map[string]int32
}

func newPod(name string, spec core.PodSpec) pod {
	p := pod{*spec.Containers[0].DeepCopy(), spec, map[string]string{}, map[string]string{}, map[string]int32{}}
	expand := func(text string) string {
		for name, value := range p.env {
			text = strings.ReplaceAll(text, "$("+name+")", value)
		}
		return text
	}
	for _, v := range p.Env {
		p.env[v.Name] = expand(v.Value)
		if v.ValueFrom != nil && v.ValueFrom.FieldRef != nil {
			p.env[v.Name] = map[string]string{"metadata.name": name, "status.podIP": "192.0.2.1"}[v.ValueFrom.FieldRef.FieldPath]
		}
	}
	for i, arg := range p.Args {
		p.Args[i] = expand(arg)
		flag, value, _ := strings.Cut(p.Args[i], "=")
		p.flags[flag] = value
	}
	for _, port := range p.Ports {
		p.ports[port.Name] = port.ContainerPort
	}
	return p
}

// pods returns all coordinators and one worker.
func (c cluster) pods() (coordinators []pod, worker pod) {
	spec := *c.coordinators.Spec.Template.Spec.DeepCopy()
	for _, claim := range c.coordinators.Spec.VolumeClaimTemplates {
		spec.Volumes = append(spec.Volumes, core.Volume{Name: claim.Name, VolumeSource: core.VolumeSource{PersistentVolumeClaim: &core.PersistentVolumeClaimVolumeSource{}}})
	}
	for i := range *c.coordinators.Spec.Replicas {
		coordinators = append(coordinators, newPod(fmt.Sprint(c.coordinators.Name, "-", i), spec))
	}
	return coordinators, newPod(c.workers.Name, c.workers.Spec.Template.Spec)
}

// volume returns the volume that a folder is on, or an empty one.
func (p pod) volume(dir string) core.Volume {
	for _, m := range p.VolumeMounts {
		for _, v := range p.spec.Volumes {
			if v.Name == m.Name && strings.HasPrefix(dir+"/", m.MountPath+"/") {
				return v
			}
		}
	}
	return core.Volume{}
}

func TestSelectors(t *testing.T) { eachCluster(t, testSelectors) }

func testSelectors(t *testing.T, c cluster) {
	set, workers := c.coordinators.Spec, c.workers.Spec
	apart := set.Template.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm
	for what, selector := range map[string]map[string]string{
		"service": c.service.Spec.Selector, "budget": c.budget.Spec.Selector.MatchLabels,
		"StatefulSet": set.Selector.MatchLabels, "anti-affinity": apart.LabelSelector.MatchLabels,
	} {
		check(t, maps.Equal(selector, set.Template.Labels) && !maps.Equal(selector, workers.Template.Labels), "the %s selects %v", what, selector)
	}
	check(t, maps.Equal(workers.Selector.MatchLabels, workers.Template.Labels), "the Deployment selects %v", workers.Selector)
	target := c.autoscaler.Spec.ScaleTargetRef
	check(t, target.APIVersion == c.workers.APIVersion && target.Kind == c.workers.Kind && target.Name == c.workers.Name, "the autoscaler scales %v", target)
	check(t, workers.Replicas == nil, "each apply would undo the autoscaler's work")
}

func TestMajority(t *testing.T) { eachCluster(t, testMajority) }

func testMajority(t *testing.T, c cluster) {
	set, service := c.coordinators.Spec, c.service.Spec
	check(t, set.ServiceName == c.service.Name && service.ClusterIP == core.ClusterIPNone, "the pods get no names")
	check(t, set.PodManagementPolicy == apps.ParallelPodManagement && service.PublishNotReadyAddresses, "the first election would wait for a ready pod")
	check(t, c.budget.Spec.MaxUnavailable.IntVal == (*set.Replicas-1)/2, "the budget is not the largest minority")
	p := set.Template.Spec.Containers[0]
	check(t, p.StartupProbe.TCPSocket != nil && p.LivenessProbe.TCPSocket != nil, "a probe could kill a coordinator that has no leader")
}

func TestAddresses(t *testing.T) { eachCluster(t, testAddresses) }

func testAddresses(t *testing.T, c cluster) {
	coordinators, worker := c.pods()
	var peers, grpc, nats []string
	for i, p := range coordinators {
		host := fmt.Sprintf("%s-%d.%s", c.coordinators.Name, i, c.service.Name)
		peers = append(peers, p.flags["--id"]+"="+host)
		grpc, nats = append(grpc, fmt.Sprint(host, ":", p.ports["grpc"])), append(nats, fmt.Sprint(host, ":", p.ports["nats"]))
	}
	first := coordinators[0]
	check(t, first.flags["--peers"] == strings.Join(peers, ","), "--peers: want %v", peers)
	check(t, worker.flags["--addr"] == strings.Join(grpc, ","), "--addr: want %v", grpc)
	check(t, worker.flags["--nats"] == strings.Join(nats, ","), "--nats: want %v", nats)
	for name, port := range map[string]int32{"grpc": 7070, "raft": 7071, "routes": 6222} {
		check(t, first.ports[name] == port, "--peers without ports needs %s at %d", name, port)
	}
	for _, port := range c.service.Spec.Ports {
		check(t, first.ports[port.TargetPort.StrVal] == port.Port, "the service's port %s is not the pod's", port.Name)
	}
	check(t, slices.Contains(first.ReadinessProbe.Exec.Command, fmt.Sprint("--addr=127.0.0.1:", first.ports["grpc"])), "readiness asks another port")
}

func TestCommands(t *testing.T) { eachCluster(t, testCommands) }

func testCommands(t *testing.T, c cluster) {
	coordinators, worker := c.pods()
	flagOf := map[string]string{
		"grpc": "--listen", "raft": "--raft-listen", "nats": "--nats-listen", "routes": "--nats-cluster-listen",
		"peers": "--peer-listen", "metrics": "--metrics-listen", "page": "--http",
	}
	for _, p := range []pod{coordinators[0], worker} {
		check(t, p.program() == p.Name && slices.Contains(c.images, p.Image), "unknown image %s", p.Image)
		check(t, !strings.Contains(fmt.Sprint(p.Args, p.env), "$("), "an undefined variable in %v or %v", p.Args, p.env)
		checkCommand(t, append([]string{p.Name}, p.Args...), slices.Collect(maps.Keys(p.env)))
		for name, port := range p.ports {
			check(t, strings.HasSuffix(p.flags[flagOf[name]], fmt.Sprint(":", port)), "%s does not listen on its port %s", p.Name, name)
		}
		for _, probe := range []*core.Probe{p.StartupProbe, p.LivenessProbe, p.ReadinessProbe} {
			switch {
			case probe == nil:
			case probe.Exec != nil:
				checkCommand(t, probe.Exec.Command, nil)
			default:
				check(t, p.ports[probe.TCPSocket.Port.StrVal] != 0, "%s has no port %s", p.Name, &probe.TCPSocket.Port)
			}
		}
	}
}

func TestVolumes(t *testing.T) { eachCluster(t, testVolumes) }

func testVolumes(t *testing.T, c cluster) {
	coordinators, worker := c.pods()
	for _, p := range coordinators {
		check(t, p.volume(p.flags["--store"]).PersistentVolumeClaim != nil, "--store does not outlive the pod")
		check(t, path.Base(p.env["CONVOY_TLS"]) == p.flags["--id"], "the key is not named like --id")
	}
	check(t, worker.volume(worker.flags["--cache"]).EmptyDir != nil, "--cache cannot be written")
	for _, p := range append(coordinators, worker) {
		key := p.env["CONVOY_TLS"]
		secret := p.volume(key).Secret
		check(t, secret != nil && secret.SecretName == "key-"+path.Base(key) && *secret.DefaultMode == 0o440, "%s has the secret %v", key, secret)
		check(t, p.volume("/tmp").EmptyDir != nil, "%s cannot write /tmp", p.Name)
	}
}

func TestConfinement(t *testing.T) { eachCluster(t, testConfinement) }

func testConfinement(t *testing.T, c cluster) {
	coordinators, worker := c.pods()
	for _, p := range []pod{coordinators[0], worker} {
		p.checkConfinement(t)
	}
}

func (p pod) checkConfinement(t *testing.T) {
	t.Helper()
	all, own := p.spec.SecurityContext, p.SecurityContext
	user := fmt.Sprintf("USER %d:%d\n", *all.RunAsUser, *all.FSGroup)
	_, stage, _ := strings.Cut(read(t, "deploy/Dockerfile"), " AS "+p.program()+"\n")
	stage, _, _ = strings.Cut(stage, "\nFROM ")
	check(t, strings.Contains(stage, user), "%s does not run as its image's user", p.Name)
	check(t, *all.RunAsNonRoot && all.SeccompProfile.Type == core.SeccompProfileTypeRuntimeDefault && *own.ReadOnlyRootFilesystem &&
		!*own.AllowPrivilegeEscalation && slices.Contains(own.Capabilities.Drop, "ALL"), "%s has privileges", p.Name)
	check(t, !p.Resources.Requests.Cpu().IsZero() && !p.Resources.Limits.Memory().IsZero(), "%s needs a CPU request and a memory limit", p.Name)
}

// program returns the name of the image's entry point, and of its stage in the Dockerfile.
func (p pod) program() string {
	name, _, _ := strings.Cut(path.Base(p.Image), ":")
	return strings.TrimPrefix(name, "convoy-")
}

// An installation can be updated only if these stay as they were released.
func TestReleasedNames(t *testing.T) {
	c := manifests(t)
	set, claim := c.coordinators.Spec, c.coordinators.Spec.VolumeClaimTemplates[0]
	coordinators, worker := c.pods()
	got := fmt.Sprintln(c.service.Name, c.budget.Name, c.coordinators.Name, c.workers.Name, c.autoscaler.Name) +
		fmt.Sprintln(set.Selector.MatchLabels, c.workers.Spec.Selector.MatchLabels) +
		fmt.Sprintln(*set.Replicas, claim.Name, claim.Spec.AccessModes, claim.Spec.StorageClassName, claim.Spec.Resources.Requests.Storage(), coordinators[0].flags["--store"]) +
		fmt.Sprintln(coordinators[0].env["CONVOY_TLS"], worker.env["CONVOY_TLS"], coordinators[0].EnvFrom[0].SecretRef.Name)
	const want = `coordinators coordinator coordinator worker worker
map[app.kubernetes.io/name:convoy-coordinator] map[app.kubernetes.io/name:convoy-worker]
3 data [ReadWriteOnce] <nil> 50Gi /data/convoy
/keys/coordinator-0 /keys/worker coordinator-settings
`
	check(t, got == want, "got\n%swant\n%s", got, want)
}
