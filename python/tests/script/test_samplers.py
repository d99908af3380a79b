import itertools
import random

import numpy as np
import pytest

import convoy
from convoy._data import samplers

torch = pytest.importorskip("torch")
data = torch.utils.data

LABELS = [0, 0, 2, 0, 0, 2, 0, 0, 0, 0]
ITEMS = data.TensorDataset(torch.tensor(LABELS))
ALL = range(10)


def by_class(weights, *arguments):
    return data.WeightedRandomSampler([weights[k] for k in LABELS], *arguments)


class Own(data.RandomSampler):
    def __init__(self, epoch):
        super().__init__(ITEMS, generator=torch.Generator())
        self.epoch = epoch

    def __iter__(self):
        torch.rand(1), torch.rand(1, generator=self.generator), random.random()
        return iter(self.epoch())


def read(**keywords):
    loader = data.DataLoader(ITEMS, **({} if "batch_sampler" in keywords else {"batch_size": 4}) | keywords)
    indices = samplers.indices(loader)
    return indices, samplers.settings(loader, [LABELS[i] for i in indices])


@pytest.mark.parametrize(
    ("keywords", "indices", "keys"),
    [
        ({}, ALL, {"sampling": "sequential"}),
        ({"drop_last": True}, range(8), {"sampling": "sequential", "drop_last": True}),
        ({"shuffle": True, "drop_last": True}, ALL, {"drop_last": True}),
        ({"shuffle": True, "batch_size": 64}, ALL, {"batch": 64}),
        ({"sampler": [3, -1, 3]}, [3, 9, 3], {"sampling": "sequential"}),
        ({"sampler": data.SubsetRandomSampler(np.array([5, 1, 1]))}, [5, 1, 1], {}),
        ({"sampler": data.SubsetRandomSampler(torch.arange(2, 7))}, range(2, 7), {}),
        (
            {"sampler": data.RandomSampler(ITEMS, True, 25)},
            ALL,
            {"sampling": "replacement", "epoch_examples": 25},
        ),
        ({"sampler": data.RandomSampler(ITEMS, False, 6)}, ALL, {"epoch_examples": 6}),
        ({"sampler": data.DistributedSampler(ITEMS, 1, 0)}, ALL, {}),
        ({"sampler": by_class([1 / 8, 0, 1 / 2], 10)}, ALL, {"sampling": "weighted"}),
        (
            {"sampler": by_class([1, 0, 2], 10)},
            ALL,
            {"sampling": "weighted", "class_shares": [2, 1, 1]},
        ),
        ({"sampler": by_class([0, 0, 2], 2, False)}, [2, 5], {}),
        ({"sampler": Own(lambda: [4, 2])}, [4, 2], {"sampling": "sequential"}),
        (
            {"batch_sampler": data.BatchSampler(data.RandomSampler(ITEMS), 3, False)},
            ALL,
            {"batch": 3},
        ),
        (
            {"batch_sampler": [[7, 1], [2]]},
            [7, 1, 2],
            {"batch": 2, "sampling": "sequential"},
        ),
    ],
)
def test_exact_translations_are_silent(keywords, indices, keys, capsys):
    assert read(**keywords) == (
        indices,
        {"batch": 4, "drop_last": False, "share_last": False} | keys,
    )
    assert capsys.readouterr().err == ""


def test_an_own_shuffle_advances_no_generator(capsys):
    sampler = Own(lambda: np.random.permutation([8, 1, 5, 1, 3]))

    def states():
        of_torch = (
            torch.get_rng_state().tolist(),
            sampler.generator.get_state().tolist(),
        )
        return (
            of_torch,
            random.getstate(),
            np.random.get_state()[1].tolist(),
            np.random.get_state()[2],
        )

    before = states()
    indices, keys = read(sampler=sampler)
    assert indices == [1, 1, 3, 5, 8] and "sampling" not in keys
    assert states() == before
    assert capsys.readouterr().err.count("Own") == 1


class Counting(data.Sampler):
    """It adds examples after five epochs, which it counts itself."""

    epoch = 0

    def __iter__(self):
        self.epoch += 1
        return iter(range(4 if self.epoch <= 5 else 10))


class Told(data.SubsetRandomSampler):
    def set_epoch(self, epoch):
        self.indices = list(range(4 if epoch < 5 else 10))


@pytest.mark.parametrize(
    "keywords",
    [
        {"sampler": Counting()},
        {"sampler": Told(range(4))},
        {"batch_sampler": data.BatchSampler(Told(range(4)), 2, False)},
    ],
)
def test_a_sampler_is_watched_for_all_planned_epochs(keywords):
    with samplers.planning(5):
        assert list(read(**keywords)[0]) == [0, 1, 2, 3]
    with samplers.planning(6), pytest.raises(convoy.Unsupported, match="other examples after 5 epochs"):
        read(**keywords)


def test_a_sampler_that_counts_needs_the_number_of_epochs():
    sampler = Counting()
    sampler.epoch = -100
    with samplers.planning(None):
        assert read(sampler=Own(lambda: [4, 2]))[0] == [4, 2]
        with pytest.raises(convoy.BadInput, match="give epochs="):
            read(sampler=sampler)


def test_undersampling_keeps_the_classes_shares(capsys):
    labels = [0] * 900 + [1] * 100
    sampler = data.WeightedRandomSampler([1 + 8 * k for k in labels], 400, False, torch.Generator().manual_seed(1))
    shares = samplers.settings(data.DataLoader(labels, sampler=sampler), labels)["class_shares"]
    drawn = np.mean([labels[i] for _ in range(20) for i in sampler])
    assert shares[1] / sum(shares) == pytest.approx(drawn, abs=0.005)
    assert "with replacement" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("keywords", "message"),
    [
        ({"batch_size": None}, "batch_size=None"),
        ({"batch_size": 11, "drop_last": True}, "no batch of 11"),
        ({"sampler": [10]}, "index 10"),
        ({"sampler": ["a"]}, "whole numbers"),
        ({"sampler": (i for i in ALL)}, "generator: it cannot be copied"),
        ({"sampler": data.DistributedSampler(ITEMS, 2, 0)}, "2 replicas"),
        (
            {"sampler": data.WeightedRandomSampler(ALL, 10)},
            "WeightedRandomSampler: its weights",
        ),
        ({"sampler": data.WeightedRandomSampler(range(1, 8), 7)}, "first 7 of 10 items"),
        ({"sampler": by_class([1, 1, np.inf], 10)}, "finite weights"),
        (
            {"sampler": Own(lambda: random.sample(ALL, 5))},
            "Own: it yields other examples",
        ),
        ({"sampler": Own(lambda: itertools.cycle(ALL))}, "Own: it has not ended"),
        ({"batch_sampler": [[1], [2, 3]]}, "differ in size"),
    ],
)
def test_refusals(keywords, message):
    with pytest.raises(convoy.BadInput, match=message):
        read(**keywords)


@pytest.mark.parametrize(
    "keywords",
    [
        {"batch_size": 64},
        {"sampler": by_class([1, 0, 2], 27)},
        {"sampler": data.RandomSampler(ITEMS, False, 7)},
    ],
)
def test_the_model_does_not_depend_on_the_workers(keywords):
    train, test = np.random.default_rng(1).integers(0, 256, (2, 10, 6, 6), np.uint8)
    job = {
        "model": {"layers": [{"type": "flatten"}, {"type": "linear", "out": 3}]},
        "data": {"train": (train, LABELS), "test": (test, LABELS)},
        "set": read(**keywords)[1] | {"augment.mixup": 1, "augment.shift": 1},
    }
    assert len({convoy.train(**job, workers=workers, threads=1).digest for workers in (1, 3)}) == 1
