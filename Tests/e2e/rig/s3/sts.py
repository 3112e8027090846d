"""STS's AssumeRoleWithWebIdentity, which gives out the keys of one `Server`."""
import time
import uuid
from email.utils import formatdate
from urllib.parse import parse_qsl

from .listener import Exchange, Listener, head
from .messages import Response, elements
from .server import Server

ROLE: str = "arn:aws:iam::123456789012:role/backups"


class SecurityTokenService(Listener):
    """Each session replaces the one before."""

    def __init__(self, server: Server, token: str) -> None:
        super().__init__()
        self.store: Server = server
        self.token: str = token
        self.lifetime: int = 3600
        self.session_count: int = 0

    def serve(self, exchange: Exchange) -> None:
        exchange.receive()
        with self.lock:
            response: Response = self.answer(dict(parse_qsl(exchange.request.body.decode())))
        response.headers["date"] = formatdate(usegmt=True)
        exchange.connection.sendall(head(response) + response.body)

    def answer(self, form: dict[str, str]) -> Response:
        expected: dict[str, str] = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE,
                                    "RoleSessionName": "nexadb", "WebIdentityToken": self.token}
        if form != expected:
            error: str = elements(Code="InvalidIdentityToken", Message=f"{form.get('WebIdentityToken')} is not valid")
            return Response(400, f"<ErrorResponse><Error>{error}</Error></ErrorResponse>".encode())
        self.session_count += 1
        key, secret, token = (uuid.uuid4().hex for _ in range(3))
        self.store.secrets, self.store.session_token = {key: secret}, token + "/+="
        keys: str = elements(AccessKeyId=key, SecretAccessKey=secret, SessionToken=token + "/+=",
                             Expiration=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime)))
        return Response(200, (f"<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>{keys}</Credentials>"
                              "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>").encode())
