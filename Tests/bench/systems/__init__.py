"""One adapter per system: finds its program, starts servers and clusters, sends requests."""

from .mongo import Mongo
from .nexa import Nexa
from .postgres import Postgres
from .redis import Redis, Valkey
from .server import Request, Server

__all__ = ["Mongo", "Nexa", "Postgres", "Redis", "Request", "Server", "Valkey"]
