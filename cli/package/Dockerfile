# cli/package/make builds this, in a folder where `root` has the program.
FROM scratch
COPY root /
ARG VERSION
LABEL org.opencontainers.image.title=Drydock org.opencontainers.image.version=$VERSION org.opencontainers.image.licenses=Apache-2.0
# With these, the data of `up`, an agent and an edge is in the volume by default.
ENV XDG_DATA_HOME=/var/lib
WORKDIR /var/lib/drydock
VOLUME /var/lib/drydock
ENV DRYDOCK_IN_IMAGE=1
EXPOSE 4566 7700 7701
HEALTHCHECK --interval=3s --timeout=10s --start-period=5m --retries=5 CMD ["/usr/bin/drydock", "container-health"]
ENTRYPOINT ["/usr/bin/drydock"]
CMD ["up"]
