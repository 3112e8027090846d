"""One adapter per system: it finds the program, starts servers and clusters, and speaks the protocol."""

from .mongo import Mongo
from .nexa import Nexa
from .postgres import Postgres
from .redis import Redis, Valkey
from .server import Request, Server

__all__ = ["Mongo", "Nexa", "Postgres", "Redis", "Request", "Server", "Valkey"]
