"""Lists, creates, updates and follows events with docker-py, at the given address."""

import sys

import docker


def main(address: str) -> None:
    client = docker.DockerClient(base_url=address)
    events = client.events(decode=True, filters={"type": "service"})
    assert len(client.nodes.list(filters={"role": "manager"})) == 1

    secret = client.secrets.create(name="key", data=b"x")
    service = client.services.create(
        "nginx",
        name="web",
        labels={"tier": "front"},
        mode=docker.types.ServiceMode("replicated", 2),
        secrets=[docker.types.SecretReference(secret.id, "key")],
    )
    assert client.services.list(filters={"label": "tier=front"}) == [service]
    assert next(events)["Action"] == "create"

    while True:
        try:
            client.services.get("web").update(image="nginx:2")
            break
        except docker.errors.APIError as error:
            assert "update out of sequence" in str(error)
    assert any(e["Actor"]["Attributes"].get("image.new") == "nginx:2" for e in events)
    service.reload()
    assert service.attrs["Spec"]["Mode"] == {"Replicated": {"Replicas": 2}}

    service.remove()
    assert any(event["Action"] == "remove" for event in events)
    assert client.services.list() == []


if __name__ == "__main__":
    main(sys.argv[1])
