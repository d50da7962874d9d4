"""Lead a federated training of several machines: average their weights, round by round.

Reads
    --address      host and port to listen at; every site runs train_model with --server
    --certificate  the server's certificate (name.pem), with its key beside it (name.key); every
                   site has a copy of the certificate
    --sites        every site's certificate and its agreed number of training samples, such as
                   north.pem=120 south.pem=80; nobody else can join
Writes
    --out-record   JSON: the seconds of each round, and why a site was left out
Method
    Each site trains on its own samples, and their mean weights go to all, as in a training on one
    machine (quorum/training/federated). No image leaves its site. The model is written by each
    site, not here. If the sites' plans or numbers of samples differ from what was agreed, the
    training ends at all of them. A site that fails later, is late, or sends impossible weights is
    left out. A broken connection isn't repaired.
Source
    McMahan 2017 (arXiv 1602.05629).
"""

import json
import socket
import ssl
import time
from pathlib import Path

import numpy as np

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG, progress
from quorum.training.checkpoints import differences
from quorum.training.federated.link import Link, secure
from quorum.training.federated.sites import next_weights

HANDSHAKE_S = 10.0
# ASSUME: weights this many times longer than other sites' are a fault or an attack (choice).
HUGE = 10.0


class Sites:
    """The connected sites by name, and why others were left out."""

    def __init__(self, limit_s: float):
        self.links, self.left_out, self.limit_s = {}, {}, limit_s

    def each(self, names, act) -> dict:
        """Return what `act` returns for each of these sites' links; leave out those that fail."""
        end, found = time.monotonic() + self.limit_s, {}
        for name in [name for name in names if name in self.links]:
            link = self.links[name]
            link.connection.settimeout(max(0.001, end - time.monotonic()))
            try:
                found[name] = act(link)
            except InputError as error:
                self.leave_out(name, error)
        return found

    def leave_out(self, name: str, error: InputError):
        """Go on without a site."""
        LOG.info("going on without %s: %s", name, error)
        self.links.pop(name).end(error)
        self.left_out[name] = str(error)

    def train(self, names, common) -> dict:
        """Return the weights of the sites that have trained from the common ones, by name."""
        self.each(names, lambda link: link.send({}, common))
        found = {name: one for name, (_, one) in self.each(names, Link.receive).items()}
        lengths = {name: np.linalg.norm(one.astype(float)) for name, one in found.items()}
        usual = max(np.linalg.norm(common), sorted([*lengths.values(), 0.0])[len(lengths) // 2])
        for name, length in lengths.items():
            # The comparison is also false if a number isn't finite.
            if len(found[name]) != len(common) or not length <= HUGE * usual:
                what = f"{name} sent {len(found.pop(name))} weights of length {length:.3g}"
                other = f"{len(common)} finite ones, of a length like others' ({usual:.3g})"
                self.leave_out(name, InputError(what, other, "check its images"))
        if not self.links:
            raise InputError("no site is left", "one that trains", "see the messages above")
        return found


def welcome(listener: socket.socket, context: ssl.SSLContext, names: dict, sites: Sites):
    """Wait for all sites; `names` has them by certificate."""
    end = time.monotonic() + sites.limit_s
    while missing := sorted({*names.values()} - {*sites.links}):
        listener.settimeout(max(0.001, end - time.monotonic()))
        try:
            connection, (host, *_) = listener.accept()
        except TimeoutError as error:
            raise InputError(f"{' and '.join(missing)} didn't join", "all of --sites",
                             "start train_model there, or raise --minutes") from error  # fmt: skip
        connection.settimeout(HANDSHAKE_S)
        try:
            connection = context.wrap_socket(connection, server_side=True)
            # A certificate that was signed with a site's own is no site.
            name = names[connection.getpeercert(binary_form=True)]
        except (OSError, KeyError) as error:
            LOG.info("refused a stranger from %s (%s)", host, str(error) or type(error).__name__)
            connection.close()
            continue
        LOG.info("%s has joined from %s", name, host)
        sites.links[name] = Link(connection)


def agree(sites: Sites, counts: dict) -> tuple:
    """Return the plan's settings and the first weights, if all sites have what was agreed."""
    found = sites.each(counts, Link.receive)
    if missing := [*sites.left_out.values()]:
        raise InputError(f"a site has failed ({missing[0]})", "all of them", "start again")
    first, (plan, common) = next(iter(found.items()))
    for name, (about, _) in found.items():
        if (number := about.pop("num_samples", None)) != counts[name]:
            raise InputError(f"{name} has {number} training samples", f"{counts[name]}, as agreed",
                             "correct --sites of the server, or the site's data")  # fmt: skip
        if other := differences(plan, about):
            raise InputError(f"{first} and {name} train differently: {'; '.join(other)[:500]}",
                             "one plan and seed", "give all sites the same")  # fmt: skip
    return plan["settings"], common


def lead(sites: Sites, counts: dict) -> dict:
    """Do all rounds, and return the record; `counts` are the sites' samples."""
    settings, common = agree(sites, counts)
    for name in counts:
        sites.each([name], lambda link, name=name: link.send({"site": name, "counts": counts}))
    block, rounds = settings["federated"], []
    for _ in progress(range(block["rounds"]), "rounds"):
        started = time.monotonic()
        common = next_weights(sites.train, common, counts, in_turn=block["in_turn"])
        rounds.append({"duration_s": round(time.monotonic() - started, 3)})
    sites.each(counts, lambda link: link.send({}, common))
    return {"num_samples": counts, "left_out": sites.left_out, "rounds": rounds}


def main(argv=None):
    """Wait for the sites, lead them, write the record."""
    flags = "address certificate sites+ minutes=60"
    args = make_parser(__doc__, flags, outputs="record").parse_args(argv)
    counts = {Path(path): int(count) for path, _, count in (s.rpartition("=") for s in args.sites)}
    texts = {path.read_text(): path.stem for path in counts}
    names = {ssl.PEM_cert_to_DER_cert(text): name for text, name in texts.items()}
    context = secure(ssl.PROTOCOL_TLS_SERVER, args.certificate, "".join(texts))
    host, _, port = args.address.rpartition(":")
    sites = Sites(args.minutes * 60)
    try:
        with socket.create_server((host, int(port))) as listener:
            welcome(listener, context, names, sites)
        record = lead(sites, {path.stem: count for path, count in counts.items()})
    except Exception as error:
        for link in sites.links.values():
            link.end(error)
        raise
    write_text(args.out_record, json.dumps(record, indent=1) + "\n")


if __name__ == "__main__":
    run_command(main)
